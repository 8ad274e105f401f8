import { type PrefacedProtocol, prefacedProtocol } from '../platform/host/index.ts'

/** The protocol between clients and servers of the map. Its frames are in `protocols/data-sets/client-frames.ts`. */
export const mapProtocol: PrefacedProtocol = prefacedProtocol(
  'kv',
  'FNBKVMP',
  1,
  'members of a cluster (fenbu server --cluster)',
)

/** The protocol between clients and servers of data sets. Its frames are in `protocols/data-sets/data-frames.ts`. */
export const dataProtocol: PrefacedProtocol = prefacedProtocol('data set', 'FNBDATA', 1, 'fenbu servers')
