export type {
  AnswerStream,
  Backend,
  CallAnswer,
  CallHead,
  Lifecycle,
  OpenedCall,
  ProcessHealth,
  RequestCredentials,
} from './backend.ts'
export { BodyBudget } from './body-budget.ts'
export { HttpEndpoint, type SharedLimits } from './http-endpoint.ts'
export type { CorsOptions, HttpOptions } from './options.ts'
