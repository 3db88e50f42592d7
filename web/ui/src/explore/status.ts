// Makes one column of the HTTP status, whichever key holds it.
//
// The value of `status` is not always the code: for a span it is `ok`, `error` or `unset`, and a
// log may have a word in that key. The code of these records is read from `status_code`.

import { journeys, type JourneysParameters, type JourneySummary } from "../api";
import { fieldOf } from "../records/message";

const STATUS = "status";
const STATUS_CODE = "status_code";
/** It says nothing about a span. */
const UNSET = "unset";

const isCode = (value: string) => /^\d/.test(value);

/** Lists journeys. Their field `status` is the code wherever they have one. */
export async function journeysWithStatus(wanted: JourneysParameters, signal?: AbortSignal) {
  if (!wanted.fields?.includes(STATUS)) return journeys(wanted, signal);
  const fields = [...new Set([...wanted.fields, STATUS_CODE])];
  const answer = await journeys({ ...wanted, fields }, signal);
  return { ...answer, journeys: answer.journeys.map(withCode) };
}

export function withCode<Row extends Pick<JourneySummary, "fields">>(row: Row): Row {
  const status = fieldOf(row, STATUS);
  if (status === "" || isCode(status)) return row;
  const shown = row.fields?.[STATUS_CODE] ?? (status === UNSET ? null : status);
  return { ...row, fields: { ...row.fields, [STATUS]: shown } };
}
