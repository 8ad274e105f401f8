import { Command } from 'commander'
import type { Acl, CoordinationClient, Stat } from '../../../coordination/index.ts'
import { isFenbuError } from '../../../platform/base/index.ts'
import {
  type CoordinationFlags,
  withCoordination,
  withCoordinationFlags,
} from '../clients/with-coordination.ts'
import { aclEntry, hexadecimal, statForJson } from '../output/node-stat.ts'
import { print, printJson } from '../output/output.ts'

interface StatFlags extends CoordinationFlags {
  readonly json?: true
}

export function zkStatCommand(): Command {
  const verb = new Command('stat')
    .description('Show the stat and ACL of a znode.')
    .argument('<path>', 'path of the znode')
    .option('--json', 'print JSON')
  return withCoordinationFlags(verb).action(stat)
}

async function stat(path: string, flags: StatFlags): Promise<void> {
  await withCoordination(flags, async (client) => {
    const { acl, stat } = await readStatAndAcl(client, path)
    if (flags.json) printJson({ path, ...statForJson(stat), acl })
    else print(...lines(stat, acl))
  })
}

/** Any client can read the stat, but the ACL needs permission. */
async function readStatAndAcl(
  client: CoordinationClient,
  path: string,
): Promise<{ acl: readonly Acl[] | undefined; stat: Stat }> {
  try {
    return await client.getAcl(path)
  } catch (error) {
    const stat = isFenbuError(error, 'COORDINATION_NO_AUTH') ? await client.exists(path) : undefined
    if (stat === undefined) throw error
    return { acl: undefined, stat }
  }
}

function lines(stat: Stat, acl: readonly Acl[] | undefined): readonly string[] {
  const { czxid, mzxid, pzxid, ctimeMs, mtimeMs, version, cversion, aversion, childCount, dataLength } = stat
  const owner = stat.ephemeralOwner === 0n ? 'none (not ephemeral)' : hexadecimal(stat.ephemeralOwner)
  return [
    `created   ${new Date(ctimeMs).toISOString()}  by transaction ${hexadecimal(czxid)}`,
    `changed   ${new Date(mtimeMs).toISOString()}  by transaction ${hexadecimal(mzxid)}`,
    `data      ${dataLength} bytes, version ${version}`,
    `children  ${childCount}, version ${cversion}, by transaction ${hexadecimal(pzxid)}`,
    `session   ${owner}`,
    ...(acl ?? []).map((entry) => `acl       ${aclEntry(entry)}, version ${aversion}`),
    ...(acl === undefined ? ['acl       no permission to read it'] : []),
  ]
}
