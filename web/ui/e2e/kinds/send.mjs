// Sends one kind of data to a needle.
//
//   NEEDLE_URL=http://127.0.0.1:7117 node e2e/kinds/send.mjs many-services
import { GENERATORS } from "./generators.mjs";
import { sendRecords } from "./otlp.mjs";

const base = process.env.NEEDLE_URL?.replace(/\/$/, "");
const generate = GENERATORS[process.argv[2]];
if (!base || !generate) {
  console.error(`usage: NEEDLE_URL=URL node send.mjs ${Object.keys(GENERATORS).join("|")}`);
  process.exit(2);
}
const records = generate();
await sendRecords(base, records);
console.log(`sent ${records.length} records`);
