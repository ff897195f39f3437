// Prints the services under a prefix whenever they change: node discovery.mjs services/web/
import { Client } from "holdfast";

const services = await new Client().mirror(process.argv[2]);
for await (const entries of services.changes()) {
  console.log(JSON.stringify(Object.fromEntries([...entries].map(([key, entry]) => [key, entry.text]))));
}
