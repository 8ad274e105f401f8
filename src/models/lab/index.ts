// A separate entry point: a browser fetches each module on its own, and the lab needs less than half of the models'
// code.
export { type Address, formatAddress, parseAddress } from './address.ts'
export type { CommitLook, RecordLook } from './commit-look.ts'
export { threePhaseScene, twoPhaseScene } from './commit-scene.ts'
export type { Deed, Interference } from './interference.ts'
export type { EntryLook, LogLook } from './log-look.ts'
export { raftScene } from './raft-scene.ts'
export { planWith, play, type Scene as LabScene } from './scene.ts'
