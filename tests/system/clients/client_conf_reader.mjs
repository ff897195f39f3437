// client_conf_reader.mjs INDEX.JS FOLDER...: prints what the JavaScript library reads in each folder, for client_conf_test.py.

const [index, ...folders] = process.argv.slice(2);
const { findSettings } = await import(index.replace(/index.ts$/, "settings.ts"));
const { trackCredential } = await import(index.replace(/index.ts$/, "credentials.ts"));

function read(folder) {
  process.env.HOLDFAST_CONFIG = folder;
  try {
    const settings = findSettings({});
    const { token } = trackCredential({ tokenFile: settings.tokenFile })();
    return { endpoints: settings.endpoints.map(({ url }) => url), timeout_ms: settings.timeout, tls_key: settings.tlsKey ?? null, token: token ?? null };
  } catch (error) {
    return error.message;
  }
}

console.log(JSON.stringify(folders.map(read)));
