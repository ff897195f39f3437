// Uses the client that openapi_test.py has generated into ./holdfast. Its arguments are a node's URL and a token.

import assert from "node:assert/strict";

import { client } from "./holdfast/client.gen";
import { acquireLock, deleteKey, getKey, listKeys, putKey, runTransaction, watch } from "./holdfast";

const KEY = "app/a b/50%?#é";
const BYTES = Uint8Array.from([0, 255, 13, 10]);

async function putAndGet(): Promise<number> {
	const put = await putKey({ path: { key: KEY }, body: new Blob([BYTES]), headers: { "If-None-Match": "*" } });
	assert.equal(put.response?.status, 201);
	const got = await getKey({ path: { key: KEY }, throwOnError: true });
	assert.deepEqual(new Uint8Array(await got.data.arrayBuffer()), BYTES);
	const again = await putKey({ path: { key: KEY }, body: new Blob(["x"]), headers: { "If-None-Match": "*" } });
	assert.equal(again.error?.code, "condition");
	await putKey({ path: { key: "app/door" }, body: new Blob(["green"]), query: { ttl: "1h" }, throwOnError: true });
	console.log(`put ${JSON.stringify(KEY)} at revision ${put.data?.revision}, and got its ${BYTES.length} bytes back`);
	return put.data?.revision ?? 0;
}

async function list(): Promise<void> {
	const first = await listKeys({ query: { prefix: "app/", limit: 1, count: 1 }, throwOnError: true });
	assert.deepEqual([first.data.keys[0].key, first.data.keys[0].value64, first.data.count], [KEY, "AP8NCg==", 2]);
	const second = await listKeys({ query: { prefix: "app/", after: first.data.next ?? "" }, throwOnError: true });
	assert.deepEqual([second.data.keys[0].value, second.data.next], ["green", null]);
	console.log(`listed ${JSON.stringify([...first.data.keys, ...second.data.keys].map((record) => record.key))} in two pages`);
}

async function transact(): Promise<void> {
	const lock = await acquireLock({ path: { name: "jobs/door" }, body: { ttl: "1h" }, throwOnError: true });
	const body = {
		if: [{ key: "app/door", value: { "=": "green" } }],
		then: [{ put: { key: "app/door", value: "red" } }],
		else: [{ get: { key: "app/door" } }],
	};
	const headers = { "Holdfast-Fence": `jobs/door=${lock.data.token}` };
	const first = await runTransaction({ body, headers, throwOnError: true });
	const second = await runTransaction({ body, headers, throwOnError: true });
	assert.deepEqual([first.data.succeeded, second.data.succeeded, second.data.results[0].value], [true, false, "red"]);
	console.log(`ran a transaction twice: ${JSON.stringify(first.data)}, then succeeded=${second.data.succeeded}`);
}

async function follow(since: number): Promise<void> {
	await deleteKey({ path: { key: KEY }, throwOnError: true });
	const poll = await watch({ query: { key: KEY, since: String(since), wait: "30s" }, throwOnError: true });
	assert.deepEqual(poll.data.events.map((event) => event.type), ["delete"]);
	console.log("watched its deletion");
}

async function main(): Promise<void> {
	client.setConfig({ baseUrl: process.argv[2] });
	assert.equal((await listKeys()).error?.code, "unauthenticated");
	client.setConfig({ auth: process.argv[3] });
	const revision = await putAndGet();
	await list();
	await transact();
	await follow(revision);
}

void main();
