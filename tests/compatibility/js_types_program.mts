// Uses the JavaScript library as a program in today's TypeScript does. js_types_test.py compiles and runs it.
import { Client, type Entry } from "holdfast";

await using client = new Client({ endpoints: process.argv[2] });
{
  await using lock = await client.lock("job", { signal: AbortSignal.timeout(30_000) });
  await using mirror = await client.mirror("app/");
  const { revision } = await client.txn({ if: [["app/door", "version", "=", 0]], then: [{ put: "app/door", value: "green" }] }, { fence: lock });
  await mirror.wait(revision);
  const map: ReadonlyMap<string, Entry> = mirror;
  const value: Buffer | undefined = map.get("app/door")?.value;
  console.log(`${map.size} ${value}`);
}
console.log((await client.leader("job"))?.text ?? "free");

export const mistakes = [
  // @ts-expect-error: a lease id is a bigint
  () => client.put("a", "", { lease: 7 }),
  // @ts-expect-error: a version is compared with a number
  () => client.txn({ if: [["a", "version", "=", "1"]] }),
  // @ts-expect-error: the key may be missing
  async () => (await client.get("a")).text,
];
