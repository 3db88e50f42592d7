// Calls `payments`, and logs the result as JSON. Deno itself creates the spans.

// Deno registers its implementation here, where @opentelemetry/api would find it.
const { context } = globalThis[Symbol.for("opentelemetry.js.api.1")];
const SPAN = Symbol.for("OpenTelemetry Context Key SPAN");

function log(level, status, msg) {
  const { traceId } = context.active().getValue(SPAN).spanContext();
  console[level](JSON.stringify({ level, trace_id: traceId, status, msg }));
}

async function checkout(request) {
  const url = `${Deno.env.get("PAYMENTS_URL")}/pay${new URL(request.url).search}`;
  const headers = { "x-request-id": request.headers.get("x-request-id") };
  const answer = await fetch(url, { headers });
  await answer.text();

  if (!answer.ok) {
    log("error", 502, "not paid");
    return new Response("", { status: 502 });
  }
  log("info", 200, "order placed");
  return new Response("");
}

// With `console`, this line would be exported as a log.
const onListen = () => Deno.stderr.writeSync(new TextEncoder().encode("Listening\n"));
Deno.serve({ hostname: "127.0.0.1", port: Number(Deno.env.get("PORT")), onListen }, checkout);
