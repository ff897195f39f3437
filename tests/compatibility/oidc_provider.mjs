// Runs npm's oidc-provider, from the folder that NODE_PATH names. oidc_provider.py has the settings and the commands.
import { generateKeyPairSync, randomUUID } from "node:crypto";
import { createServer } from "node:http";
import { createRequire } from "node:module";
import process from "node:process";
import { createInterface } from "node:readline";

const require = createRequire(import.meta.url);
const { Provider } = require("oidc-provider");
const adapter = require("oidc-provider/lib/adapters/memory_adapter.js").createMemoryAdapter();
const settings = JSON.parse(process.argv[2]);
const origins = settings.redirect_uris.map((uri) => new URL(uri).origin);
const HOUR = 3600;
const grants = {};
let keys = [];
let serve;

const configuration = () => ({
  clients: [{
    client_id: settings.client_id,
    token_endpoint_auth_method: "none",
    redirect_uris: settings.redirect_uris,
    response_types: origins.length ? ["code"] : [],
    grant_types: [...origins.length ? ["authorization_code"] : [], "refresh_token", "urn:ietf:params:oauth:grant-type:device_code"],
  }],
  adapter,
  jwks: { keys },
  cookies: { keys: ["only for tests"] },
  claims: { openid: ["sub"], email: ["email", "email_verified"], groups: ["groups"] },
  conformIdTokenClaims: false,
  features: { deviceFlow: { enabled: true } },
  clientBasedCORS: (_, origin) => origins.includes(origin),
  issueRefreshToken: () => settings.refresh,
  rotateRefreshToken: true,
  ttl: { IdToken: () => settings.lifetime, AccessToken: HOUR, DeviceCode: HOUR, Grant: HOUR, Interaction: HOUR, RefreshToken: HOUR, Session: HOUR },
  findAccount: (_, sub) => ({
    accountId: sub,
    claims: () => ({ sub, email: `${sub}@example.org`, email_verified: true, groups: settings.accounts[sub] ?? [] }),
  }),
});

// A provider's keys are fixed, so a new one takes over. Sessions and grants stay, because all providers share one storage.
function replaceProvider() {
  const provider = new Provider(settings.url, configuration());
  provider.use(async (context, next) => {
    await next();
    if (typeof context.body === "string") context.body = context.body.replace(/@import url\([^)]*\);/g, "");
  });
  provider.on("grant.success", ({ oidc: { params } }) => {
    grants[params.grant_type] = (grants[params.grant_type] ?? 0) + 1;
  });
  serve = provider.callback();
}

const commands = {
  rotate() {
    const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
    keys = [{ ...privateKey.export({ format: "jwk" }), kid: randomUUID() }, ...keys];
    replaceProvider();
    return keys[0].kid;
  },
  withdraw() {
    keys = keys.slice(0, 1);
    replaceProvider();
  },
  set: (changes) => Object.assign(settings, changes),
  grants: () => grants,
};

commands.rotate();
const server = createServer((request, response) => serve(request, response));
await new Promise((resolve) => server.listen(Number(new URL(settings.url).port), "127.0.0.1", resolve));
for await (const line of createInterface({ input: process.stdin })) {
  const [name, argument] = JSON.parse(line);
  process.stdout.write(`answer ${JSON.stringify(commands[name](argument) ?? null)}\n`);
}
process.exit(0);
