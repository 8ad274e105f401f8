export { isFenbuError } from '../platform/base/index.ts'
export type { RedisTarget, SessionsTarget } from './backends/open-backend.ts'
export { connect } from './connect.ts'
export { SESSION_ERRORS, type SessionErrorCode } from './core/index.ts'
export type { SessionStore } from './framework-store.ts'
export type { HonoMiddleware, SessionCookieOptions } from './hono.ts'
export {
  SESSIONS_DEFAULTS,
  type SessionData,
  type SessionsOptions,
  type TakeOverOptions,
  type UserId,
} from './options.ts'
export type { Session } from './session.ts'
export type { SessionInfo, Sessions, SessionsStatus } from './sessions.ts'
