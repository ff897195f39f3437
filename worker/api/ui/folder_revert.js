// Shows what it would change to put a folder back to an earlier revision, or to undo one author's changes, and asks.

import { folderAddress, folderOf, replaceView, within } from "./address.js";
import { authorText } from "./byline.js";
import { ask } from "./dialog.js";
import { difference } from "./diff.js";
import { badge, h, keyName, note, notice, toast } from "./dom.js";
import { count } from "./format.js";
import { exists } from "./record.js";
import { planAuthorRevert } from "./revert_author.js";
import { carryOut, keepsType, planRevert, transactionsOf } from "./revert_plan.js";

const SHOWN_KEYS = 100; // of each action
const TONES = { delete: "bad", change: "accent", restore: "good", skip: "warn" };

const actionOf = ({ was, is, skipped }) => (skipped ? "skip" : !exists(was) ? "delete" : exists(is) ? "change" : "restore");

// A difference is computed when somebody opens it.
function previewRow(folder, change) {
  const { was, is, overwriter } = change, action = actionOf(change);
  const row = h("details", h("summary", badge(action, TONES[action]), " ", keyName(within(folder, was.key) || was.key), overwriter && h("span.note", ` (${overwriter})`)));
  row.addEventListener("toggle", () => row.append(h("div.stack", difference(is, was))), { once: true });
  return row;
}

function preview(prefix, changes, wanted) {
  const byAction = Map.groupBy(changes, actionOf), groups = Object.keys(TONES).map((action) => [action, byAction.get(action) ?? []]);
  const rows = groups.flatMap(([, some]) => some.slice(0, SHOWN_KEYS)), transactions = transactionsOf(wanted).length;
  return [
    h("p", groups.filter(([, some]) => some.length > 0).map(([action, some]) => `${some.length.toLocaleString("en")} to ${action}`).join(", "), "."),
    h("div.preview", rows.map((change) => previewRow(folderOf(prefix), change))),
    rows.length < changes.length && note(`${count(changes.length - rows.length, "more key")} not shown.`),
    changes.some(({ overwriter }) => overwriter) && notice("warn", "A key is skipped if somebody else has changed it since, or if it has expired."),
    changes.some(({ skipped, overwriter }) => skipped && !overwriter) &&
      notice("warn", "A key is skipped if it had a TTL, or if its lease would change. Restore it from its own history."),
    wanted.some(({ was }) => !keepsType(was)) && notice("warn", "Content types that are not printable ASCII are left out."),
    transactions > 1 && notice("warn", `This takes ${transactions} transactions, so clients may see the folder half reverted.`),
    wanted.length > 0 && note("This writes new revisions, so it can be undone too."),
  ];
}

// The button `origin` shows the progress until the dialog opens.
export async function askToRevert(signal, { prefix, author, to }, origin) {
  const keys = prefix || "all keys", label = origin.textContent;
  const title = author ? `Revert the changes of ${authorText(author)} to ${keys} after revision ${to}?` : `Revert ${keys} to revision ${to}?`;
  const report = (compared) => {
    signal.throwIfAborted();
    origin.textContent = `Comparing ${count(compared, "key")}…`;
  };
  let changes, confirm;
  origin.disabled = true;
  try {
    ({ changes, confirm } = await (author ? planAuthorRevert(prefix, author, to, report) : planRevert(prefix, to, report)));
  } catch (error) {
    if (!signal.aborted) ask({ title, cancel: "Close" }, notice("bad", error.message));
    return;
  } finally {
    origin.disabled = false;
    origin.textContent = label;
  }
  const wanted = changes.filter(({ skipped }) => !skipped);
  const act = async () => {
    try {
      await confirm?.();
      await carryOut(wanted);
    } catch (error) {
      const done = wanted.filter((change) => change.done).length;
      throw new Error(`${error.message} ${done} of ${count(wanted.length, "key")} are known to be reverted.`, { cause: error });
    }
    toast(`Reverted ${count(wanted.length, "key")}`);
    replaceView(folderAddress(prefix, { tab: "history" }));
  };
  if (changes.length === 0) ask({ title, cancel: "Close" }, h("p", author ? "These changes are already undone." : "The keys already match that revision."));
  else ask(wanted.length > 0 ? { title, verb: "Revert", danger: true, act } : { title, cancel: "Close" }, preview(prefix, changes, wanted));
}
