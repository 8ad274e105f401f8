// A separate entry point: a browser fetches each module on its own, and the lab needs less than half of the models'
// code.
export { type Address, formatAddress, parseAddress } from './address.ts'
export { threePhaseScene, twoPhaseScene } from './commit-scene.ts'
export type { CommitView, RecordView } from './commit-view.ts'
export type { EntryView, LogView } from './log-view.ts'
export { raftScene } from './raft-scene.ts'
export { planWith, play, type Scene as LabScene } from './scene.ts'
export type { UserAction, UserActionKind } from './user-action.ts'
