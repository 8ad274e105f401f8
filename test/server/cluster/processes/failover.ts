import { expect } from 'vitest'
import type { ClusterProcesses } from './cluster-processes.ts'

/** A client of one replicated group, reduced to a single register. */
export interface RegisterClient {
  readonly group: string
  /** `addresses` is a comma-separated list of servers. */
  open(addresses: string): {
    write(value: number): Promise<unknown>
    read(): Promise<number | undefined>
    close(): Promise<void>
  }
}

/** `survivor`: the client knows one follower only. `victim`: it knows all servers and starts at the leader. */
type Side = 'survivor' | 'victim'

/**
 * Kills or freezes the leader, and checks that the client can write again and that no acknowledged write was lost. The
 * duration of a failover is measured by `npm run bench -- coordination`, and bounded on virtual time in
 * `test/protocols/consensus/fail-over.sim.test.ts`.
 */
export async function expectFailover(
  cluster: ClusterProcesses,
  { group, open }: RegisterClient,
  signal: 'SIGKILL' | 'SIGSTOP',
  side: Side = 'survivor',
): Promise<void> {
  const leader = await cluster.leader(group)
  const { addresses } = cluster.places
  const others = addresses.filter((_, server) => server !== leader)
  const client = open(side === 'survivor' ? others[0]! : [addresses[leader], ...others].join())
  try {
    await expect.poll(() => client.write(1).then(() => 'written')).toBe('written')
    cluster.signal(leader, signal)
    await expect.poll(() => client.read()).toBe(1)
    await expect.poll(() => client.write(2).then(() => 'written')).toBe('written')
    await expect.poll(() => client.read()).toBe(2)
  } finally {
    await client.close()
  }
  if (signal === 'SIGSTOP') return cluster.signal(leader, 'SIGCONT')
  await cluster.kill(leader)
  await cluster.start(leader)
}
