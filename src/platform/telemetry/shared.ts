// For the storage and the handle of a server's thread, which must load few modules.
export { callOrThrowLater, UserHook } from './user-hook.ts'
