// The timers and the heap's limit, for an entry point that must not load the listeners and connections of `index.ts`.
export type { CloseReason, ConnectionLimit } from './errors.ts'
export { limitForHeap } from './heap.ts'
export { nodeTaskWorld, nodeTimers, nodeUnrefTimers } from './world.ts'
