export type {
  AnswerStream,
  Backend,
  CallAnswer,
  CallHead,
  OpenedCall,
  RequestCredentials,
} from './backend.ts'
export { HttpEndpoint, type SharedLimits } from './http-endpoint.ts'
export type { CorsOptions, HttpOptions } from './options.ts'
