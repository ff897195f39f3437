// Questions and forms in a modal dialog.

import { actions, button, fill, form, h, notice } from "./dom.js";

// The button `verb` calls `act`. If that throws, the dialog stays open with the error and with all that was typed.
// With `danger` the focus is on Cancel, so that Enter alone destroys nothing.
export function ask({ title, verb, act, danger = false, cancel = "Cancel" }, ...content) {
  const problem = h("div");
  const no = Object.assign(button(cancel, () => dialog.close()), { autofocus: danger });
  const yes = verb && h(danger ? "button.primary.danger" : "button.primary", verb);
  const dialog = h("dialog", { ariaLabel: title, onclose: () => dialog.remove() },
    form("form", submit, h("h2", title), content, problem, actions(no, yes)));

  async function submit() {
    yes.disabled = no.disabled = true;
    fill(problem);
    try {
      await act();
      dialog.close();
    } catch (error) {
      yes.disabled = no.disabled = false;
      fill(problem, notice("bad", error.message));
      // Escape may have closed it meanwhile, and a failure must not pass unseen.
      if (!dialog.open) open();
      yes.focus();
    }
  }

  function open() {
    document.body.append(dialog);
    dialog.showModal();
  }

  open();
}
