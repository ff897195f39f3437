// node watch.mjs URL: prints the events of a watch, and resumes it when the connection breaks.
const url = new URL(process.argv[2]);
for (;;) {
	try {
		const answer = await fetch(url, { headers: { Accept: "application/x-ndjson" } });
		if (answer.status >= 500)
			throw new Error(answer.statusText);
		if (!answer.ok) {
			console.error(await answer.text());
			process.exit(1);
		}
		let rest = "";
		for await (const text of answer.body.pipeThrough(new TextDecoderStream())) {
			const lines = (rest + text).split("\n");
			rest = lines.pop();
			for (const event of lines.map(line => JSON.parse(line))) {
				url.searchParams.set("since", event.id);
				console.log(event.type, event.id, event.key ?? "", event.value ?? "");
			}
		}
	} catch {
		console.log("no connection");
	}
	await new Promise(resolve => setTimeout(resolve, 1000));
}
