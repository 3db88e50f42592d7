import { expect, it } from "vitest";
import {
  COLOR_COUNT,
  hashName,
  SLOT_COUNT,
  serviceSlot,
  settledSlots,
  slotColor,
  slotsAmong,
} from "./color";

it("hashes as the terminal does", () => {
  // The test vectors of FNV-1a.
  expect(hashName("")).toBe(0x811c9dc5);
  expect(hashName("a")).toBe(0xe40c292c);
});

it("gives a name the same colour whatever was seen before", () => {
  const names = Array.from({ length: 40 }, (_, i) => `service-${i}`);
  const first = names.map(serviceSlot);
  expect(names.toReversed().map(serviceSlot).toReversed()).toEqual(first);
  expect(new Set(first).size).toBeGreaterThan(20);
  expect(Math.max(...first)).toBeLessThan(SLOT_COUNT);
});

it("gives the services of one journey different colours", () => {
  expect(serviceSlot("inventory")).toBe(serviceSlot("shipping"));
  const others = Array.from({ length: SLOT_COUNT - 2 }, (_, i) => `service-${i}`);
  const names = ["shipping", "inventory", ...others];
  const slots = names.map(slotsAmong(names));
  expect(new Set(slots).size).toBe(SLOT_COUNT);
  expect(names.map(slotsAmong(names.toReversed()))).toEqual(slots);
  expect(slotsAmong(["gateway", "orders"])("orders")).toBe(serviceSlot("orders"));
});

it("has a colour for every slot", () => {
  const colors = Array.from({ length: SLOT_COUNT }, (_, slot) => slotColor(slot));
  expect(new Set(colors).size).toBe(SLOT_COUNT);
});

it("keeps the settled colours on a page with some of the services", () => {
  const settled = slotsAmong(["gateway", "inventory", "shipping"]);
  for (const names of [["shipping"], ["inventory", "shipping"]])
    expect(names.map(slotsAmong(names, settled))).toEqual(names.map(settled));
});

it("gives a few services different hues", () => {
  const names = ["rentals", "stations", "mailer", "nginx", "shop", "worker"];
  const hues = names.map(settledSlots(names)).map((slot) => slot % COLOR_COUNT);
  expect(new Set(hues).size).toBe(names.length);
});
