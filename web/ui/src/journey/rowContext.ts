import type { AlikeGroup } from "./alike";
import type { Gap } from "./marks";
import type { JourneyModel } from "./model";
import type { LogMode } from "./rows";
import type { Stage } from "./stage";

/** What all blocks share; it changes with the journey, not with the scrolling. */
export interface RowContext {
  model: JourneyModel;
  rows: Int32Array;
  depths: Uint16Array;
  collapsed: Uint8Array;
  groups: ReadonlyMap<number, AlikeGroup>;
  openGroups: ReadonlySet<number>;
  logMode: LogMode;
  stage: Stage;
  found: ReadonlySet<number>;
  focusService: string | null;
  gaps: ReadonlyMap<number, readonly Gap[]>;
  onSelect: (row: number) => void;
  onToggle: (row: number) => void;
}
