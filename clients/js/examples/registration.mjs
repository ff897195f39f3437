// Keeps a service registered while this program runs: node registration.mjs services/web/a 10.0.0.5:80
import { once } from "node:events";
import { Client, ClosedError } from "holdfast";

const [key, address] = process.argv.slice(2);
const client = new Client();
process.once("SIGTERM", () => client.close());
for (;;) {
  let lease;
  try {
    lease = await client.lease({ ttl: 10_000 });
    await client.put(key, address, { lease });
    console.log("registered");
    if (lease.held) await once(lease.signal, "abort");
  } catch (error) {
    if (error instanceof ClosedError) break;
    if (!["unavailable", "no_lease"].includes(error.code)) throw error;
  } finally {
    await lease?.release();
  }
}
