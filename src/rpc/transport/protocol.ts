import type { Protocol } from '../../platform/host/index.ts'
import { frameLength } from '../core/index.ts'

/** The RPC framing, for the framed connection of `host`. */
export const rpcProtocol: Protocol = { name: 'rpc', frameLength }
