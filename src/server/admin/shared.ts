// The limit alone, for a server's options, which need not load the routes.
export { bodyLimit } from './body-limit.ts'
