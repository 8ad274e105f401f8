import type { VNode } from 'preact'
import type {
  OutboxEvent,
  Resolution,
  RetryRequest,
  TransactionRow,
} from '../../../../src/tools/console/api.ts'
import { useView } from '../client.ts'
import { Action, dialogButton } from '../parts/action.tsx'
import { Card, Facts, List, Table, View } from '../parts/layout.tsx'
import {
  ago,
  badge,
  count,
  detail,
  FailureNotice,
  link,
  Notice,
  names,
  PrivateValue,
  prose,
} from '../parts/text.tsx'
import { listQuery } from '../route.ts'
import { duration, number } from '../words/format.ts'
import { t } from '../words/language.ts'

const TABS = ['transactions', 'outbox'] as const

export function TransactionsView(): VNode {
  const words = t.transactions
  return (
    <View title={t.pages.transactions} tabs={TABS} event={useView('transactions', listQuery())}>
      {(page) => (
        <>
          <DatabasesNotice text={words.leftOut} databases={page.databasesLeftOut} />
          <List
            title={t.list.total(number(page.total))}
            page={page}
            keyOf={({ id }) => id}
            empty={words.none}
            columns={[
              [words.transaction, ({ id }) => link('transaction', id), 'text'],
              [words.state, stateOf],
              [words.reason, ({ reason, error }) => [t.reasons[reason][1], detail(error)], 'text'],
              [
                words.waitingFor,
                ({ databases, steps, lost }) => names(...databases, ...steps, ...lost),
                'text',
              ],
              [words.since, ({ sinceMs }) => ago(sinceMs)],
            ]}
          />
        </>
      )}
    </View>
  )
}

export function TransactionView({ subject: id }: { readonly subject: string }): VNode {
  const words = t.transactions
  const listed = (list: readonly string[]) => (list.length > 0 ? names(...list) : undefined)
  return (
    <View title={id} parent="transactions" event={useView('transaction', { id })}>
      {(transaction) => (
        <>
          <DatabasesNotice text={words.leftOut} databases={transaction.missing} />
          <Card title={words.state} tools={stateOf(transaction)}>
            <Facts
              of={[
                [words.reason, t.reasons[transaction.reason][1]],
                [words.since, transaction.sinceMs === undefined ? undefined : ago(transaction.sinceMs)],
                [words.prepared, listed(transaction.databases)],
                [words.lost, listed(transaction.lost)],
                [words.steps, listed(transaction.steps)],
                [words.caller, transaction.caller],
                [words.pivot, transaction.pivot],
                [words.lastError, transaction.error],
              ]}
            />
          </Card>
          {transaction.inputs.length > 0 && (
            <Card title={words.inputs}>
              <Table
                rows={transaction.inputs}
                keyOf={(row) => String(row.number)}
                columns={[
                  [words.step, (row) => names(`${row.number}. ${row.step}`)],
                  [words.input, ({ input }) => <PrivateValue value={input} />, 'text'],
                ]}
              />
            </Card>
          )}
          <Card title={words.resolutions}>
            <Table
              rows={transaction.resolutions}
              keyOf={String}
              empty={words.needsTime}
              columns={[
                [words.safety, safetyOf],
                [words.condition, (resolution) => t.resolutions[resolution][1], 'text'],
                [
                  t.action.column,
                  (resolution) =>
                    dialogButton(t.resolutions[resolution][0], <Resolve id={id} resolution={resolution} />),
                  'number',
                ],
              ]}
            />
          </Card>
          {transaction.locks.length > 0 && (
            <Card title={words.locks}>
              <Table
                rows={transaction.locks}
                keyOf={({ database }) => database}
                columns={[
                  [words.database, ({ database }) => names(database)],
                  [words.tables, ({ tables }) => names(...tables), 'text'],
                  [words.owner, ({ owner }) => names(words.owners.get(owner) ?? owner)],
                ]}
              />
            </Card>
          )}
        </>
      )}
    </View>
  )
}

export function OutboxView(): VNode {
  const words = t.outbox
  return (
    <View title={t.pages.transactions} tabs={TABS} event={useView('outbox', listQuery())}>
      {(page) => (
        <>
          {page.failure && <FailureNotice failure={page.failure} />}
          {page.unlisted > 0 && <Notice tone="warning">{words.unlisted(number(page.unlisted))}</Notice>}
          <List
            title={t.list.total(number(page.total))}
            tools={<span class="quiet">{words.waiting(number(page.waiting))}</span>}
            page={page}
            keyOf={({ database, messageId }) => `${database} ${messageId}`}
            empty={words.none}
            below={({ error, payload }) => (
              <Facts
                of={[
                  [t.transactions.lastError, error],
                  [words.payload, <PrivateValue value={payload} />],
                ]}
              />
            )}
            columns={[
              [
                words.event,
                ({ topic, key, messageId }) => [names(destinationOf(topic), key), detail(messageId)],
                'text',
              ],
              [t.transactions.database, ({ database }) => names(database)],
              [words.attempts, ({ attempts }) => count(attempts), 'number'],
              [words.age, ({ ageMs }) => duration(ageMs), 'number'],
              [
                words.nextAttempt,
                ({ isBehind, dueInMs }) =>
                  isBehind ? words.behind : dueInMs > 0 ? words.dueIn(duration(dueInMs)) : words.due,
              ],
              [t.action.column, retryButtons, 'number'],
            ]}
          />
        </>
      )}
    </View>
  )
}

/** The outbox stores the events for a queue under the topic `#.queue.NAME`. */
export function destinationOf(topic: string): string {
  const queue = /^#\.queue\.(.*)/s.exec(topic)?.[1]
  return queue === undefined ? topic : t.outbox.queue(queue)
}

function stateOf({ reason, resolutions }: TransactionRow): VNode {
  return badge(resolutions.length > 0 ? 'critical' : 'neutral', t.reasons[reason][0])
}

function safetyOf(resolution: Resolution): VNode {
  const isSafe = resolution === 'recover'
  return badge(isSafe ? 'ok' : 'warning', isSafe ? t.transactions.safe : t.transactions.checkFirst)
}

function DatabasesNotice(props: {
  readonly text: string
  readonly databases: readonly string[]
}): VNode | null {
  return props.databases.length === 0 ? null : (
    <Notice tone="warning">
      {prose(props.text)} <strong>{names(...props.databases)}</strong>
    </Notice>
  )
}

function Resolve({ id, resolution }: { readonly id: string; readonly resolution: Resolution }): VNode {
  const [label, condition] = t.resolutions[resolution]
  const words = t.transactions
  return (
    <Action
      name="resolve"
      label={label}
      request={{ id, resolution, dryRun: false }}
      result={({ finished, dryRun }) => (
        <Notice tone={finished.length === 0 ? 'warning' : dryRun ? 'neutral' : 'ok'}>
          {(dryRun ? words.wouldFinish : words.finished)(finished.length)}
          {finished.length > 0 && detail(names(...finished))}
        </Notice>
      )}
    >
      <p>
        {safetyOf(resolution)} {condition}
      </p>
      <Facts of={[[words.transaction, names(id)]]} />
    </Action>
  )
}

function retryButtons({ database, messageId }: OutboxEvent): VNode {
  const button = (title: string, request: RetryRequest): VNode =>
    dialogButton(
      title,
      <Action
        name="retry"
        label={t.outbox.retry}
        request={request}
        result={({ due }) => <Notice tone="ok">{t.outbox.retried(due)}</Notice>}
      >
        <p>{t.outbox.retryMeans}</p>
        <Facts
          of={[
            [t.transactions.database, names(database)],
            [t.outbox.event, request.messageIds?.[0] ?? t.outbox.allFailed],
          ]}
        />
      </Action>,
    )
  return (
    <>
      {button(t.outbox.retry, { database, messageIds: [messageId] })}{' '}
      {button(t.outbox.retryAll, { database })}
    </>
  )
}
