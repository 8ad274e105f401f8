export type { BrokerOptionsInput as MqServerOptions, UserDefinition } from './core/index.ts'
export { MqServer, type MqServerSetup } from './mq-server.ts'
