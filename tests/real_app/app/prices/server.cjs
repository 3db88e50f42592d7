// Computes the price of a product with the exchange rate of a partner.

const express = require("express");
const pino = require("pino");

const production = process.env.SHOP_IS_PRODUCTION === "1" ? require("./production.cjs") : null;
const log = pino();
const app = express();

function chooseCurrency(request, response, next) {
  response.locals.currency = request.query.currency ?? "EUR";
  next();
}

function forbidCaching(request, response, next) {
  response.set("cache-control", "no-store");
  next();
}

async function getPrice(request, response) {
  const product = Number(request.params.id);
  const { currency } = response.locals;
  const answer = await fetch(`${process.env.PARTNER_URL}/rates/${currency}`);
  const { rate } = await answer.json();
  const surcharge = production ? await production.findSurcharge(product) : 0;
  const cents = Math.round((500 + 35 * product + surcharge) * rate);
  (request.log ?? log).info({ product, currency, cents }, "price computed");
  // Every second product has a discount.
  response.json(product % 2 === 0 ? { cents, currency, discount: 50 } : { cents, currency });
}

if (production) app.use(production.logRequests(log));
app.use(express.json());
app.use(chooseCurrency);
app.use(forbidCaching);
app.get("/products/:id", getPrice);
if (production) app.use(production.answerError);
const port = Number(process.env.PRICES_PORT);
const server = app.listen(port, "127.0.0.1", (error) => {
  if (error) throw error;
  log.info("listening");
});

// The SDK handles this signal to export its last records, and leaves the process running.
process.on("SIGTERM", () => server.close());
