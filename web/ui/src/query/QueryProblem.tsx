// A query that the server refuses: where the fault is, and what would work.

import { ApiError } from "../api";
import { Failure, Notice } from "../design/Notice";
import { indexOfByte } from "./described";
import { SyntaxExamples } from "./SyntaxExamples";

interface QueryProblemProps {
  text: string;
  message: string;
  /** An index into the text. */
  position?: number | undefined;
}

export function QueryProblem({ text, message, position }: QueryProblemProps) {
  return (
    <div className="mx-auto w-full max-w-3xl overflow-y-auto px-4 py-6">
      <Notice tone="error">
        {position !== undefined && <Caret text={text} position={position} />}
        <p className="data font-medium">{message}</p>
      </Notice>
      <SyntaxExamples />
    </div>
  );
}

/** A request for a query that failed, with a caret if the server names a position. */
export function QueryFailure(props: { text: string; error: Error; retry?: () => void }) {
  const { text, error } = props;
  if (!(error instanceof ApiError) || error.position === undefined) {
    return (
      <div className="p-4">
        <Failure {...props} />
      </div>
    );
  }
  const position = indexOfByte(text)(error.position);
  return <QueryProblem text={text} message={error.message} position={position} />;
}

/** The query, and a caret below the fault. It stays there when the text wraps. */
function Caret({ text, position }: { text: string; position: number }) {
  return (
    <pre className="query-fault">
      {text.slice(0, position)}
      <span className="query-caret" role="img" aria-label="the error is here" />
      {text.slice(position)}
    </pre>
  );
}
