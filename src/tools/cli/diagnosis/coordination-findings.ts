import { askServerMonitors, type CoordinationClient } from '../../../coordination/internal.ts'
import { isFenbuError } from '../../../platform/base/index.ts'
import type { EngineCallOptions, Finding } from '../../../platform/engines/index.ts'
import type { TlsOptions } from '../../../platform/host/index.ts'

/** Finds the fenbu servers of a URL whose disk is full. ZooKeeper does not report its free space. */
export async function fullDisks(
  url: string,
  tls: TlsOptions | undefined,
  options: EngineCallOptions,
): Promise<readonly Finding[]> {
  const servers = await askServerMonitors(url, tls && { tls }, options)
  return [...servers]
    .filter(([, values]) => Number(values['zk_disk_free_bytes']) < Number(values['zk_disk_reserve_bytes']))
    .map(([address, values]) => ({
      severity: 'unfit',
      what: `the disk of ${address} is full: ${values['zk_disk_free_bytes']} bytes are free, and it needs ${values['zk_disk_reserve_bytes']}`,
      todo: 'free space on the disk of its data directory, or consume or purge queues',
    }))
}

/** Finds an ACL that keeps the user from creating fenbu's znodes. It is only advice: an application may have another root. */
export async function aclFindings(
  client: CoordinationClient,
  options: EngineCallOptions,
): Promise<readonly Finding[]> {
  // The check always fails, so nothing is created. The first error is that of the creation, if it has one.
  const errorOfCreating = (path: string): Promise<unknown> =>
    client
      .multi(
        [
          { type: 'create', path, data: new Uint8Array(0) },
          { type: 'check', path, version: 1 },
        ],
        options,
      )
      .catch((error: unknown) => error)

  const belowRoot = await errorOfCreating('/fenbu/doctor')
  const hasRoot = !isFenbuError(belowRoot, 'COORDINATION_NO_NODE')
  if (!isFenbuError(hasRoot ? belowRoot : await errorOfCreating('/fenbu'), 'COORDINATION_NO_AUTH')) return []
  return [
    {
      severity: 'advice',
      what: `the ACL of ${hasRoot ? '/fenbu' : '/'} denies this user the permission create, which locks, ids, the registry and rules need`,
      todo: 'as an administrator, create /fenbu with an ACL that gives the user create, delete, read and write',
    },
  ]
}
