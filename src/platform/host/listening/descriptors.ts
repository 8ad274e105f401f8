import { readFileSync } from 'node:fs'
import type { Socket } from 'node:net'

/** Share of the file descriptors that sockets may use. The rest is for files and threads. */
const PEERS_SHARE = 0.75
/** Descriptors reserved for Node, the disk threads, the log and snapshots. A fresh server uses 35. */
const OWN_DESCRIPTORS = 80
const LIMIT_LINE = /^Max open files\s+(\d+)/m

/**
 * Limit of the accepted and the dialled sockets of this process. Without a free descriptor the log cannot open its next
 * segment, so a peer could otherwise stop a server just by connecting. Unlimited if the system does not report its
 * limit.
 */
export const peerSocketsMax: number = peersShareOf(descriptorsMax())

/** Descriptors of open sockets, and those set aside for reserves. */
let claimed = 0

/** False if no further socket may be accepted, or opened on behalf of a client. */
export function hasFreeDescriptor(): boolean {
  return claimed < peerSocketsMax
}

/** Counts descriptors toward `peerSocketsMax`, until the returned function is called. Never refuses. @internal */
export function claimDescriptors(count: number): () => void {
  claimed += count
  return () => {
    claimed -= count
  }
}

/** Counts a socket toward `peerSocketsMax` until it closes. @internal */
export function countSocket(socket: Socket): void {
  socket.once('close', claimDescriptors(1))
}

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
