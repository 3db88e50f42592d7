// The format of one source as settings. What is typed there reads its latest lines again.

import { keepPreviousData, useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { Link } from "@tanstack/react-router";
import { useState } from "react";
import {
  previewLineFormats,
  saveLineFormats,
  type ApiError,
  type FormatPreview,
  type SourceFormat,
} from "../api";
import { IS_OF_FILES } from "../api/base";
import { CopyAction } from "../design/Copy";
import { Notice } from "../design/Notice";
import { useSettled } from "../design/useSettled";
import { useSession } from "../session/useSession";
import "../sql/sql.css";
import { visibleText } from "../text/visible";
import { PreviewedRecords } from "./PreviewedRecords";

export const FORMATS_KEY = ["formats"];

export function FormatEditor({ source }: { source: SourceFormat }) {
  const [edited, setEdited] = useState<string | null>(null);
  const draft = edited ?? source.settings;
  const settled = useSettled(draft);
  const preview = useQuery<FormatPreview, ApiError>({
    queryKey: ["format preview", source.query, settled],
    queryFn: ({ signal }) => previewLineFormats(source, settled, signal),
    placeholderData: keepPreviousData,
    retry: false,
  });
  const client = useQueryClient();
  const save = useMutation({
    mutationFn: saveLineFormats,
    onSuccess: (answer) => {
      client.setQueryData(FORMATS_KEY, answer);
      setEdited(null);
    },
  });
  const canSave = useSession().data?.scope !== "read" && !IS_OF_FILES;
  const problem = save.error ?? preview.error;

  return (
    <div className="grid items-start gap-4 lg:grid-cols-[minmax(0,2fr)_minmax(0,3fr)]">
      <section className="min-w-0 space-y-3" aria-label="Format">
        <h2 className="text-sm wrap-anywhere">
          <Link to="/formats" className="link">
            All sources
          </Link>{" "}
          / <span className="data font-semibold">{visibleText(source.service)}</span>{" "}
          <span className="data text-muted">{visibleText(source.file ?? "")}</span>
        </h2>
        <textarea
          className="sql-box"
          aria-label="Format as settings"
          rows={Math.max(8, draft.split("\n").length + 1)}
          spellCheck={false}
          value={draft}
          onChange={(event) => {
            setEdited(event.target.value);
            save.reset();
          }}
        />
        <div className="flex flex-wrap items-center gap-2">
          {canSave && (
            <button
              type="button"
              className="button button-primary"
              disabled={edited === null || save.isPending}
              onClick={() => save.mutate(draft)}
            >
              Save
            </button>
          )}
          <CopyAction label="Copy" text={() => draft} />
          <Link to="/explore" search={{ q: source.query }} className="button">
            Records
          </Link>
        </div>
        {problem && (
          <Notice tone="error">
            <pre className="data overflow-x-auto font-mono text-sm whitespace-pre-wrap">
              {problem.message}
            </pre>
          </Notice>
        )}
        {save.isSuccess && <Notice tone="info">Saved. New lines are read with it.</Notice>}
        {[...source.lacks, ...source.guesses.map((text) => `guess of ${text}`)].map((text) => (
          <Notice key={text} tone="warn">
            <span className="data wrap-anywhere">{visibleText(text)}</span>
          </Notice>
        ))}
        <p className="text-sm text-muted">
          {canSave
            ? "needle learns each part that you leave out. Stored records stay as they are."
            : "To use a change, copy it to the settings file of --config."}
        </p>
      </section>
      {preview.data && <PreviewedRecords preview={preview.data} />}
    </div>
  );
}
