// The answer of `why` for the scope: a card for each cause, and the notes of the server.

import { Link } from "@tanstack/react-router";
import { CreateAlert } from "../alerts/CreateAlert";
import { why, type WhyAnswer } from "../api";
import { Failure, Notice } from "../design/Notice";
import { ErrorsLink } from "../errors/ErrorsLink";
import { narrowable, recordsPart } from "../query/edit";
import { useScope } from "../scope/ScopeProvider";
import { useAnswer } from "../scope/useAnswer";
import { QueryNote } from "../services/QueryNote";
import { visibleText } from "../text/visible";
import { describeRange } from "../time/range";
import { CauseCard } from "./CauseCard";
import { LatestRecords } from "./LatestRecords";

export function Causes() {
  const { range, zone, query } = useScope();
  const { data: answer, error, isPending, refetch } = useAnswer("why", narrowable(query), why);
  const relative = describeRange(range, zone).replace(/^Last/, "the last").replace(/^All/, "all");
  const when = range.to === "" ? relative : "this time";
  return (
    <section aria-label="Causes" className="space-y-3">
      <header className="flex items-start gap-4">
        <div className="flex min-w-0 flex-1 flex-wrap items-baseline gap-x-4">
          <h1 className="text-xl font-semibold tracking-tight">
            {isPending ? `Looking for root causes in ${when}…` : titleOf(answer, when)}
          </h1>
          <QueryNote />
        </div>
        <ErrorsLink q={recordsPart(query)} />
        <CreateAlert q={recordsPart(query)} why />
      </header>
      {error && <Failure error={error} retry={() => void refetch()} />}
      {answer?.causes.length === 0 ? (
        <NoCause answer={answer} />
      ) : (
        <>
          <div className="incidents" aria-busy={isPending}>
            {isPending &&
              [0, 1, 2].map((i) => <div key={i} className="incident panel" data-kind="none" />)}
            {answer?.causes.map((one) => (
              <CauseCard key={one.summary} cause={one} answer={answer} />
            ))}
          </div>
          <Notes notes={answer?.notes} className="text-sm text-muted" />
        </>
      )}
    </section>
  );
}

/** The server compares two times. Errors that both have are no cause, but they are not nothing. */
function titleOf(answer: WhyAnswer | undefined, when: string): string {
  if (!answer) return "Overview";
  if (hasFirstRecords(answer)) return `Latest records of ${when}`;
  if (answer.verdict === "too_little_data") return `Too little data to judge ${when}`;
  const count = answer.causes.length;
  if (count === 0) return `No significant change in ${when}`;
  return `${count} ${count === 1 ? "incident" : "incidents"} in ${when}, by root cause`;
}

/** Whether there are records, but nothing to compare them with. */
function hasFirstRecords({ verdict, requests }: WhyAnswer): boolean {
  return verdict === "too_little_data" && requests > 0;
}

/** Without a cause, the notes are all that the server has found. */
function NoCause({ answer }: { answer: WhyAnswer }) {
  const { summary, verdict, notes } = answer;
  const isEarly = hasFirstRecords(answer);
  return (
    <>
      {isEarly && <LatestRecords />}
      <p className="text-sm text-muted">
        {isEarly ? "Root causes appear here once there are enough records to compare." : summary}{" "}
        {verdict === "too_little_data" && (
          <Link to="/setup" search={{}} className="link underline">
            Send more data
          </Link>
        )}
      </p>
      {notes && (
        <Notice tone="info">
          <Notes notes={notes} />
        </Notice>
      )}
    </>
  );
}

function Notes({ notes, className = "" }: { notes: string[] | undefined; className?: string }) {
  return notes?.map((note) => (
    <p key={note} className={`wrap-anywhere first-letter:uppercase ${className}`}>
      {visibleText(note)}
    </p>
  ));
}
