// Of all copies of this program, one leads. It applies the configuration under app/config/ whenever that changes.
import { hostname } from "node:os";
import { Client } from "holdfast";

const client = new Client();
const config = await client.mirror("app/config/");
for (;;) {
  const leader = await client.election("app/leader", hostname(), { ttl: 10_000 });
  try {
    for await (const entries of config.changes({ signal: leader.signal })) {
      await client.put("app/applied", entries.get("app/config/mode")?.text ?? "off", { fence: leader });
    }
  } catch (error) { if (leader.held) throw error; }
  await leader.release();
}
