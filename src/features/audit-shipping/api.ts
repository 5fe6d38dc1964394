// All that the node and other features may import from this feature, besides its declaration.
export {
  archiveFolder,
  parseSegmentName,
  segmentName,
  segmentTime,
  subfolder,
  type Segment,
} from "./archive.ts";
