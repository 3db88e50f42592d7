// Answers the calls of `checkout`, and fails those with `?fail=1`.

const { HttpInstrumentation } = require("@opentelemetry/instrumentation-http");
const { PinoInstrumentation } = require("@opentelemetry/instrumentation-pino");
const { NodeSDK } = require("@opentelemetry/sdk-node");

const sdk = new NodeSDK({
  instrumentations: [new HttpInstrumentation(), new PinoInstrumentation()],
});
sdk.start();

// The SDK instruments only the modules that are loaded after its start.
const http = require("node:http");
const pino = require("pino");
const pinoHttp = require("pino-http");

const addLogger = pinoHttp({ logger: pino() });

function pay(request, response) {
  addLogger(request, response);
  if (request.url.endsWith("?fail=1")) {
    request.log.error({ err: new RangeError("limit exceeded") }, "card declined");
    response.statusCode = 503;
  } else {
    request.log.info("money taken");
  }
  response.end();
}

const port = Number(process.env.PORT);
http.createServer(pay).listen(port, "127.0.0.1", () => console.error("Listening"));
process.on("SIGTERM", () => sdk.shutdown().finally(() => process.exit(0)));
