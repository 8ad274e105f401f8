// The timers alone, for an entry point that must not load the listeners and connections of `index.ts`.
export { nodeTaskWorld, nodeTimers, nodeUnrefTimers } from './world.ts'
