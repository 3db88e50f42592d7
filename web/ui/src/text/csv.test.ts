import { expect, it } from "vitest";
import { csvText } from "./csv";

it("quotes the cells that need it", () => {
  expect(csvText([["a", "", 'say "hi", twice'], ["x\ny"]])).toBe(
    'a,,"say ""hi"", twice"\r\n"x\ny"\r\n',
  );
});

it("keeps a spreadsheet from running a sender's text", () => {
  expect(csvText([["=1+1", "@x", "-2.5", "-x"]])).toBe("'=1+1,'@x,-2.5,'-x\r\n");
});
