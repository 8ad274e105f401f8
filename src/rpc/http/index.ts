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
export { type ErrorResponse, failureResponse } from './failure-response.ts'
export { HttpEndpoint, type SharedLimits } from './http-endpoint.ts'
export type { OpenApiDocument } from './open-api/document.ts'
export { openApi } from './open-api/open-api.ts'
export type { CorsOptions, HttpOptions } from './options.ts'
export { isOutage, statusOf } from './statuses.ts'
