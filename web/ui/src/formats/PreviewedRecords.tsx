// Lines, each above the values that a format finds in it.

import type { FormatPreview, Schemas } from "../api";
import { clampText, visibleText } from "../text/visible";

const LINE_LENGTH_MAX = 600;
const VALUE_LENGTH_MAX = 160;

export function PreviewedRecords({ preview }: { preview: FormatPreview }) {
  return (
    <section className="panel min-w-0 p-3" aria-label="Preview">
      <h2 className="panel-title">The latest lines, read with this format</h2>
      {preview.records.length === 0 && <p className="text-sm text-muted">No line is stored.</p>}
      <ol className="divide-y divide-line">
        {preview.records.map(({ line, roles, attributes }, at) => (
          // oxlint-disable-next-line react/no-array-index-key
          <li key={at} className="space-y-1 py-2 text-sm">
            <p className="data font-mono text-xs text-muted wrap-anywhere">
              {visibleText(clampText(line, LINE_LENGTH_MAX))}
            </p>
            <Values values={roles} />
            {attributes.length > 0 && (
              <details>
                <summary className="cursor-pointer text-xs text-muted">Attributes</summary>
                <Values values={attributes} />
              </details>
            )}
          </li>
        ))}
      </ol>
    </section>
  );
}

function Values({ values }: { values: readonly Schemas["PreviewedValue"][] }) {
  return (
    <dl className="flex flex-wrap gap-x-4 gap-y-0.5">
      {values.map(({ name, value }) => (
        <div key={name} className="min-w-0 wrap-anywhere">
          <dt className="data mr-1 inline text-muted">{visibleText(name)}</dt>
          <dd className="data inline">{visibleText(clampText(value, VALUE_LENGTH_MAX))}</dd>
        </div>
      ))}
    </dl>
  );
}
