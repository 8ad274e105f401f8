export { isFenbuError } from '../../platform/base/index.ts'
export type { FenbuTransportOptions } from './options.ts'
export { FenbuTransport } from './transport.ts'
