// Sends one kind of data to a needle.
//
//   NEEDLE_URL=http://127.0.0.1:7117 node e2e/kinds/send.mjs many-services
import { SENDERS } from "./senders.mjs";

const base = process.env.NEEDLE_URL?.replace(/\/$/, "");
const send = SENDERS[process.argv[2]];
if (!base || !send) {
  console.error(`usage: NEEDLE_URL=URL node send.mjs ${Object.keys(SENDERS).join("|")}`);
  process.exit(2);
}
console.log(`sent ${await send(base)} records`);
