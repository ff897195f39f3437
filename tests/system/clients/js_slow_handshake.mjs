// Reads a key, but pauses after each TLS hello, so that the server's answer waits on the socket. Prints how many connections that took.
// Its argument is the path of the library. js_idioms_test.py runs it.
import { Agent } from "node:https";

const PAUSE_MS = 300;
const { Client } = await import(process.argv[2]);
const { createConnection } = Agent.prototype;
let connections = 0;

Agent.prototype.createConnection = function (...parameters) {
  const socket = createConnection.apply(this, parameters);
  connections++;
  for (const end = Date.now() + PAUSE_MS; Date.now() < end;);
  return socket;
};

const client = new Client({ timeout: 30_000 });
await client.get("a");
await client.close();
console.log(`connections: ${connections}`);
