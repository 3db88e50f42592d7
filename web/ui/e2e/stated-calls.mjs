// In the journey of ID, `api` calls `stock` and `prices`. The user states another caller.
//
//   NEEDLE_URL=http://127.0.0.1:7117 ID=… node e2e/stated-calls.mjs
import { base, browser, onPage } from "./browser.mjs";

try {
  await onPage("a stated call moves its row, until it is removed", async (page) => {
    await page.goto(`${base}/journey/${process.env.ID}?view=timeline`);
    const tree = page.getByRole("treegrid", { name: "Journey" });
    const details = page.getByRole("complementary", { name: "Details" });
    await tree.getByRole("row").filter({ hasText: "GET /quote" }).first().click();
    await details.getByText("api logged the call").waitFor();

    await details.getByText("Wrong caller?").click();
    await details.getByRole("combobox", { name: "Caller" }).selectOption("stock");
    await details.getByRole("button", { name: "calls prices", exact: true }).click();
    await details.getByText("it is stated that stock calls prices").waitFor();

    await details.getByRole("button", { name: "Remove" }).click();
    await details.getByText("api logged the call").waitFor();
  });
} finally {
  await browser.close();
}
