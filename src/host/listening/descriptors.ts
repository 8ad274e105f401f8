import { readFileSync } from 'node:fs'

/**
 * Share of the file descriptors that inbound sockets may use. The rest is for files, threads and outbound connections.
 */
const PEERS_SHARE = 0.75
/** Descriptors reserved for Node, the disk threads, the log and snapshots. A fresh server uses 35. */
const OWN_DESCRIPTORS = 80
const LIMIT_LINE = /^Max open files\s+(\d+)/m

/**
 * Limit of the sockets of all listeners in this process. Without a free descriptor the log cannot open its next
 * segment, so a peer could otherwise stop a server just by connecting. Unlimited if the system does not report its
 * limit.
 */
export const peerSocketsMax: number = peersShareOf(descriptorsMax())

function peersShareOf(limit: number): number {
  return Math.max(1, Math.floor(Math.min(PEERS_SHARE * limit, limit - OWN_DESCRIPTORS)))
}

/** The soft limit, which Node raises to the hard one when it starts. */
function descriptorsMax(): number {
  if (process.platform !== 'linux') return Number.POSITIVE_INFINITY
  try {
    return Number(LIMIT_LINE.exec(readFileSync('/proc/self/limits', 'utf8'))?.[1] ?? Number.POSITIVE_INFINITY)
  } catch {
    // Without /proc the limit is unknown. `maxConnections` still applies.
    return Number.POSITIVE_INFINITY
  }
}
