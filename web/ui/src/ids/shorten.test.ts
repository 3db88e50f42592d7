import { expect, it } from "vitest";
import { shortenId } from "./shorten";

it("shortens in the middle", () => {
  expect(shortenId("4bf92f3577b34da6a3ce929d0e0e4736")).toBe("4bf92f35…4736");
  expect(shortenId("req-000001")).toBe("req-000001");
});
