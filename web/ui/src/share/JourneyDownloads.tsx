// Offers the journey of the page as a file.

import { useMutation } from "@tanstack/react-query";
import { useParams, useSearch } from "@tanstack/react-router";
import { journeyFile, type JourneyFormat } from "../api";
import { saveFile } from "../design/saveFile";
import { visibleText } from "../text/visible";

const FILES = [
  { format: "html", label: "Download as HTML", about: "One page that opens without a server" },
  {
    format: "otlp",
    label: "Download as OTLP",
    about: "All records, for needle send or other tools",
  },
] as const;

/** Shows the items of a menu on the page of a journey, and nothing on other pages. */
export function JourneyDownloads() {
  const params = useParams({ from: "/journey/$id", shouldThrow: false });
  const search = useSearch({ from: "/journey/$id", shouldThrow: false });
  const download = useMutation({
    mutationFn: async (format: JourneyFormat) => {
      const inferred = search?.inferred !== "false";
      const corrected = search?.corrected === "true";
      const file = await journeyFile({ id: params?.id ?? "", inferred, corrected }, format);
      saveFile(file, file.name);
      return `Saved ${file.name}.`;
    },
  });
  if (!params) return null;
  const said = download.isPending ? "Reading…" : (download.error?.message ?? download.data);
  return (
    <div className="mt-1 border-t border-line pt-1">
      {FILES.map(({ format, label, about }) => (
        <button
          key={format}
          type="button"
          className="menu-item flex-col items-start gap-0"
          onClick={() => download.mutate(format)}
        >
          <span className="font-medium">{label}</span>
          <span className="text-xs text-faint">{about}</span>
        </button>
      ))}
      <p
        role="status"
        className={`data px-2 py-1 text-sm empty:p-0 ${download.isError ? "text-warn" : "text-muted"}`}
      >
        {visibleText(said ?? "")}
      </p>
    </div>
  );
}
