import type { Address } from '../../host/index.ts'

export const NACOS_PORT_DEFAULT = 8848
/** A URL names the HTTP port, as Java's settings do. The server derives its gRPC port from it. */
export const GRPC_PORT_OFFSET = 1_000

export function grpcAddressOf({ host, port }: Address): Address {
  return { host, port: port + GRPC_PORT_OFFSET }
}
