import type { ComponentChildren, VNode } from 'preact'
import type { QueueOrder, QueueRow } from '../../../../src/tools/console/api.ts'
import { useView } from '../client.ts'
import { Facts, List, View } from '../parts/layout.tsx'
import { Plot } from '../parts/plot.tsx'
import { badge, count, link, NONE, Notice, names } from '../parts/text.tsx'
import { listQuery, parameter, urlWith } from '../route.ts'
import { duration, number } from '../words/format.ts'
import { t } from '../words/language.ts'
import { DeadLettersCard } from './dead-letters.tsx'

export function QueuesView(): VNode {
  const words = t.queues
  const sort = (['ready', 'dead'] as const).find((order) => order === parameter('sort')) ?? 'name'
  const sortBy = (order: QueueOrder, label: string): VNode => (
    <a
      class={`sort ${order === 'name' ? 'up' : 'down'}`}
      href={urlWith({ sort: order, page: undefined })}
      aria-current={order === sort}
      title={words.sort}
    >
      {label}
    </a>
  )
  return (
    <View title={t.pages.queues} event={useView('queues', { ...listQuery(), sort })}>
      {(page) => (
        <List
          title={t.list.total(number(page.total))}
          page={page}
          keyOf={({ name }) => name}
          empty={words.none}
          columns={[
            [sortBy('name', words.queue), nameOf, 'text'],
            [sortBy('ready', words.ready), (row) => count(known(row, row.ready)), 'number'],
            [words.unacked, (row) => count(known(row, row.unacked)), 'number'],
            [words.retrying, (row) => count(known(row, row.retrying), 'warning'), 'number'],
            [words.delayed, (row) => count(known(row, row.delayed)), 'number'],
            [sortBy('dead', words.dead), (row) => count(known(row, row.dead), 'critical'), 'number'],
            [words.consumers, ({ consumers }) => count(consumers), 'number'],
            [words.publishRate, (row) => count(known(row, row.publishRate)), 'number'],
            [words.ackRate, (row) => count(known(row, row.ackRate)), 'number'],
            [words.timeToEmpty, timeToEmpty, 'number'],
          ]}
        />
      )}
    </View>
  )
}

export function QueueView({ subject: name }: { readonly subject: string }): VNode {
  const words = t.queues
  return (
    <View title={name} parent="queues" event={useView('queue', { ...listQuery(), name })}>
      {({ history, parts, ...queue }) => (
        <>
          {queue.outage && (
            <Notice tone="critical">
              <p>{t.causes.outages[queue.outage.state](queue.outage.part)}</p>
              <p>{words.incomplete}</p>
            </Notice>
          )}
          <Facts
            as="tiles"
            of={[
              [words.ready, count(known(queue, queue.ready))],
              [words.unacked, count(known(queue, queue.unacked))],
              [words.retrying, count(known(queue, queue.retrying), 'warning')],
              [words.delayed, count(known(queue, queue.delayed))],
              [words.dead, count(known(queue, queue.dead), 'critical')],
              [words.consumers, count(queue.consumers)],
              [words.timeToEmpty, timeToEmpty(queue)],
            ]}
          />
          {!queue.outage && (
            <div class="columns">
              <Plot
                title={words.depth}
                atMs={history.atMs}
                series={[
                  [words.ready, 'accent', history.ready],
                  [words.unacked, 'cold', history.unacked],
                  [words.dead, 'critical', history.dead],
                ]}
              />
              <Plot
                title={words.rates}
                atMs={history.atMs}
                series={[
                  [words.publishRate, 'cold', history.publishRate],
                  [words.ackRate, 'ok', history.ackRate],
                ]}
              />
            </div>
          )}
          {known(queue, queue.dead) !== null && <DeadLettersCard queue={name} dead={queue.dead} />}
          <List
            title={words.parts}
            page={parts}
            keyOf={(part) => part.name}
            columns={[
              [words.queue, (part) => names(part.name), 'text'],
              [
                words.role,
                ({ role, outage }) => (
                  <>
                    {words.roles[role]} {outage && badge('critical', t.queues.unavailable)}
                  </>
                ),
              ],
              [words.ready, (row) => count(known(row, row.ready)), 'number'],
              [words.unacked, (row) => count(known(row, row.unacked)), 'number'],
              [words.consumers, ({ consumers }) => count(consumers), 'number'],
            ]}
          />
        </>
      )}
    </View>
  )
}

/** During an outage, a zero may stand for messages that the broker cannot count. */
function known({ outage }: Pick<QueueRow, 'outage'>, value: number): number | null {
  return outage && value === 0 ? null : value
}

function nameOf({ name, partitions }: QueueRow): VNode {
  return (
    <>
      {link('queue', name)}
      {partitions > 0 && <span class="detail"> · {t.queues.partitions(partitions)}</span>}
    </>
  )
}

function timeToEmpty({ ready, consumers, growth, emptyInMs, outage }: QueueRow): ComponentChildren {
  if (outage) return badge('critical', t.queues.unavailable)
  if (emptyInMs !== undefined) return duration(emptyInMs)
  if (ready > 0 && consumers === 0) return badge('warning', t.problems['no-consumer'])
  if (ready === 0 || growth === undefined) return NONE
  return growth > 0 ? badge('warning', t.queues.growing) : badge('neutral', t.queues.steady)
}
