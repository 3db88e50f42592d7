// Adds what only the shop that gets broken has: request logs, and surcharges from PostgreSQL.

const { Pool } = require("pg");
const pinoHttp = require("pino-http");

const pool = new Pool({
  host: "localhost",
  port: Number(process.env.POSTGRESQL_PORT),
  user: "shop",
  max: 5,
  connectionTimeoutMillis: 2000,
  allowExitOnIdle: true,
});

function logRequests(logger) {
  pool.on("error", (error) => logger.error(error, "unexpected error on idle client"));
  return pinoHttp({
    logger,
    genReqId: (request) => request.headers["x-request-id"],
    customLogLevel: (request, response, error) =>
      error || response.statusCode >= 500 ? "error" : "info",
  });
}

async function findSurcharge(product) {
  const client = await pool.connect();
  const { rows } = await client.query("SELECT cents FROM surcharge WHERE product = $1", [product]);
  // The bug: without a row, the client never returns to the pool.
  if (rows.length === 0) return 0;
  client.release();
  return rows[0].cents;
}

function answerError(error, request, response, next) {
  // pino-http logs this error in the line of the request.
  response.err = error;
  response.status(500).json({ error: "internal error" });
}

module.exports = { logRequests, findSurcharge, answerError };
