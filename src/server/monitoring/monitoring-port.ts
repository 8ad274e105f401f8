import { shownError } from '../../platform/base/index.ts'
import { type Address, HttpListener } from '../../platform/host/index.ts'
import { expose, log } from '../../platform/telemetry/index.ts'
import type { NodeReport } from '../cluster/peers/index.ts'
import { HUNG_SYNC_MS } from '../storage/internal.ts'
import { serverMetrics } from './server-metrics.ts'
import type { ServerState } from './server-state.ts'
import { alarmsOf } from './server-watch.ts'

/** Probes and scrapers need few connections, and must not use up the server's file descriptors. */
const CONNECTIONS_MAX = 256
const TEXT = 'text/plain; charset=utf-8'

interface Reply {
  readonly status: number
  readonly body: string
  readonly type?: string
}

const ROUTES = new Map<string, (state: () => ServerState) => Reply>([
  ['/healthz', () => ({ status: 200, body: 'ok\n' })],
  ['/readyz', readiness],
  ['/metrics', metrics],
])

/** Opens the port of `/metrics`, `/healthz` and `/readyz`: plain HTTP, read-only and without authentication. */
export function openMonitoringPort(address: Address, state: () => ServerState): Promise<HttpListener> {
  const options = { ...address, insecure: true, maxConnections: CONNECTIONS_MAX }
  return HttpListener.open({ ...options, hasReserve: true }, ({ method = '', url = '' }, response) => {
    const { status, body, type = TEXT } = answer(method, url.split('?', 1)[0]!, state)
    response
      .writeHead(status, { 'content-type': type, 'cache-control': 'no-store', allow: 'GET, HEAD' })
      .end(body)
  })
}

function answer(method: string, path: string, state: () => ServerState): Reply {
  const route = ROUTES.get(path)
  if (route === undefined) return { status: 404, body: `not found; use ${[...ROUTES.keys()].join(', ')}\n` }
  if (method !== 'GET' && method !== 'HEAD') return { status: 405, body: 'use GET or HEAD\n' }
  try {
    return route(state)
  } catch (error) {
    log('warning', { problem: `${path} failed`, error })
    return { status: 500, body: `${shownError(error)}\n` }
  }
}

function readiness(state: () => ServerState): Reply {
  const reasons = whyNotReady(state())
  return reasons.length === 0
    ? { status: 200, body: 'ok\n' }
    : { status: 503, body: `${reasons.join('\n')}\n` }
}

function metrics(state: () => ServerState): Reply {
  const now = state()
  const body = expose(serverMetrics(now, whyNotReady(now).length === 0))
  return { status: 200, body, type: 'text/plain; version=0.0.4; charset=utf-8' }
}

/** A full tree or full data sets do not count: clients must still connect to delete data. */
function whyNotReady(state: ServerState): readonly string[] {
  const { phase, disk, cluster, coordination, laggingGroups = [] } = state
  const reasons: string[] = []
  if (phase !== 'running') reasons.push(`${phase}: the server is ${phase}`)
  if (cluster) {
    const leaderless = cluster.groups.filter(({ leader }) => leader === undefined).map(({ name }) => name)
    const lagging = [...laggingGroups, ...unopenedGroups(cluster)]
    if (!coordination?.isServing)
      reasons.push('quorum: this server has no contact with a majority of the members')
    else if (leaderless.length > 0) reasons.push(`quorum: no leader for ${leaderless.join(', ')}`)
    else if (lagging.length > 0) reasons.push(`lag: this server has not caught up in ${lagging.join(', ')}`)
  }
  if (disk && alarmsOf(state)['disk'])
    reasons.push(`disk: ${disk.freeBytes} bytes are free, and ${disk.reserveBytes} are needed`)
  const pendingSyncMs = state.log?.pendingSyncMs ?? 0
  if (pendingSyncMs >= HUNG_SYNC_MS)
    reasons.push(`sync: a sync of the log has not returned for ${Math.round(pendingSyncMs)} ms`)
  else if (alarmsOf(state)['hung_file'])
    reasons.push(
      `file: an operation on a snapshot or another file has not returned for ${Math.round(state.pendingFileMs)} ms`,
    )
  return reasons
}

/** The groups that exist and that this server is still loading. */
function unopenedGroups({ groups, optionalGroups }: NodeReport): readonly string[] {
  const existing = optionalGroups?.supported.filter((name) => name in optionalGroups.created) ?? []
  return existing.filter((name) => !groups.some((group) => group.name === name))
}
