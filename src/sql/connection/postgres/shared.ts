// For the check of an application's options, which must not load the client.
export { postgresRequiresTls } from './url.ts'
