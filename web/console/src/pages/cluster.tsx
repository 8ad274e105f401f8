import type { VNode } from 'preact'
import type { Group, Member } from '../../../../src/tools/console/api.ts'
import { useView } from '../client.ts'
import { Card, type Column, Facts, Table, View } from '../parts/layout.tsx'
import { ago, aside, badge, count, detail, NONE, names } from '../parts/text.tsx'
import { bytes, number } from '../words/format.ts'
import { t } from '../words/language.ts'

export function ClusterView(): VNode {
  const words = t.cluster
  return (
    <View title={t.pages.cluster} event={useView('cluster', {})}>
      {({ kind, consensus, members, groups, lastBackupMs }) => (
        <>
          <Facts
            as="tiles"
            of={[
              [words.mode, kind === 'standalone' ? words.standalone : (consensus ?? t.pages.cluster)],
              [
                words.reachable,
                `${members.filter(({ isReachable }) => isReachable).length} / ${members.length}`,
              ],
              // Without any disk, no member may have sent its status, so it is unknown whether a backup exists.
              [
                words.lastBackup,
                lastBackupMs || !members.some(({ disk }) => disk) ? ago(lastBackupMs) : words.noBackup,
              ],
            ]}
          />
          <Card title={words.members}>
            <Table
              rows={members}
              keyOf={({ address }) => address}
              columns={[
                [t.services.address, ({ address }) => <strong>{names(address)}</strong>],
                [t.services.health, healthOf],
                [words.diskFree, ({ disk }) => (disk ? bytes(disk.freeBytes) : NONE), 'number'],
                [words.diskReserve, ({ disk }) => (disk ? bytes(disk.reserveBytes) : NONE), 'number'],
                [words.lastBackup, (member) => ago(member.lastBackupMs)],
                [words.safeToStop, (member) => safetyOf(member, kind === 'standalone'), 'text'],
              ]}
            />
          </Card>
          {groups.length > 0 && (
            <Card title={words.groups}>
              <Table
                rows={groups}
                keyOf={({ name }) => name}
                columns={[
                  [words.group, ({ name }) => <strong>{names(name)}</strong>],
                  [words.quorum, quorumOf],
                  [words.epoch, ({ epoch }) => count(epoch), 'number'],
                  [words.commitIndex, ({ commitIndex }) => count(commitIndex), 'number'],
                  ...members.map(
                    (member): Column<Group> => [names(member.address), (group) => roleOf(member, group)],
                  ),
                ]}
              />
            </Card>
          )}
        </>
      )}
    </View>
  )
}

function healthOf({ isReachable, isConnected, alarms }: Member): VNode {
  if (!isReachable && isConnected) return badge('warning', t.cluster.onlyPeers)
  if (!isReachable) return badge('critical', t.services.states.unreachable)
  if (alarms.length === 0) return badge('ok', t.services.states.up)
  return badge('critical', t.cluster.alarm(alarms.map((alarm) => t.resources[alarm] ?? alarm)))
}

function safetyOf({ canStop, atRisk }: Member, isStandalone: boolean): VNode {
  return (
    <>
      {badge(canStop ? 'ok' : 'warning', canStop ? t.cluster.yes : t.cluster.no)}
      {isStandalone && detail(t.cluster.onlyServer)}
      {atRisk.map(({ group, remaining, needed, problems }) => (
        <p key={group} class="detail" title={problems.join('\n')}>
          {t.cluster.atRisk(group, remaining, needed)}
        </p>
      ))}
    </>
  )
}

function quorumOf({ leader, reachable, needed }: Group): VNode {
  const tone = reachable < needed ? 'critical' : leader === undefined ? 'warning' : 'ok'
  const label = { critical: t.problems['no-quorum'], warning: t.cluster.noLeader, ok: t.services.states.up }[
    tone
  ]
  return (
    <>
      {badge(tone, label)} {aside(t.cluster.voters(reachable, needed))}
    </>
  )
}

function roleOf({ groups }: Member, { name }: Group): VNode {
  const state = groups[name]
  if (state === undefined || state.role === 'absent') return NONE
  return (
    <>
      {state.isLeader ? <strong class="ok">{t.cluster.leader}</strong> : t.cluster.roles[state.role]}{' '}
      {aside(state.lag === null ? t.cluster.noAnswer : t.cluster.lag(number(state.lag)))}
    </>
  )
}
