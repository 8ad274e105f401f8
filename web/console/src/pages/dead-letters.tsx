import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { DeadLetterGroup, DeadLetters } from '../../../../src/tools/console/api.ts'
import { pageOf } from '../../../../src/tools/inspect/paging.ts'
import { Action, dialogButton, Field } from '../parts/action.tsx'
import { Card, Facts, Pager, Search } from '../parts/layout.tsx'
import { Notice, names, PrivateValue } from '../parts/text.tsx'
import { listQuery } from '../route.ts'
import { number } from '../words/format.ts'
import { t } from '../words/language.ts'

interface ReplayProps {
  readonly queue: string
  readonly group?: DeadLetterGroup
  readonly onEnd: () => void
}

/** Reading counts as a delivery, so it happens only on request. */
export function DeadLettersCard({ queue, dead }: { readonly queue: string; readonly dead: number }): VNode {
  // A replay outdates the groups that were read: a new key discards them.
  const [replays, setReplays] = useState(0)
  const [hadAny, setHadAny] = useState(false)
  const replay = { queue, onEnd: () => setReplays((before) => before + 1) }
  const words = t.deadLetters
  // While they are being read, the broker may count the messages as zero.
  if (dead > 0 && !hadAny) setHadAny(true)
  return (
    <Card title={t.queues.dead} tools={dead > 0 && dialogButton(words.replayAll, <Replay {...replay} />)}>
      {hadAny ? (
        <Action
          key={replays}
          name="read-dead-letters"
          label={words.read}
          request={{ queue }}
          result={(letters) => <Groups letters={letters} {...replay} />}
        >
          <p class="quiet">{words.readingCounts}</p>
        </Action>
      ) : (
        <p class="empty">{words.none}</p>
      )}
    </Card>
  )
}

function Groups({ letters, ...replay }: ReplayProps & { readonly letters: DeadLetters }): VNode {
  const words = t.deadLetters
  const page = pageOf(
    letters.groups,
    listQuery('errors-'),
    ({ reason, error }) => error || words.reasons[reason],
  )
  return (
    <>
      <Notice tone={letters.read < letters.total ? 'warning' : 'neutral'}>
        {words.wereRead(number(letters.read), number(letters.total))}{' '}
        {letters.mayBeReordered && words.reordered}
      </Notice>
      {letters.read > 0 && <Search prefix="errors-" />}
      {letters.read > 0 && page.total === 0 && <p class="empty">{t.list.noMatch}</p>}
      {page.items.map((group) => (
        <div class="group" key={`${group.reason} ${group.error}`}>
          <details>
            <summary>
              <strong>{number(group.count)} ×</strong> {titleOf(group)}
            </summary>
            {group.samples.map(({ messageId, type, key, error, headers, body }, at) => (
              <Facts
                key={at}
                of={[
                  [words.messageId, messageId],
                  [words.type, type],
                  [words.key, key],
                  [words.error, error],
                  [words.body, <PrivateValue key="body" value={body} />],
                  [words.headers, <PrivateValue key="headers" value={headers} />],
                ]}
              />
            ))}
            {group.samples.length < group.count && (
              <p class="quiet">{words.firstOnly(group.samples.length)}</p>
            )}
          </details>
          {dialogButton(words.replay, <Replay {...replay} group={group} />)}
        </div>
      ))}
      <Pager page={page} prefix="errors-" />
    </>
  )
}

function titleOf({ reason, error }: DeadLetterGroup): VNode {
  return error ? <code>{error}</code> : <span>{t.deadLetters.reasons[reason]}</span>
}

function Replay({ queue, group, onEnd }: ReplayProps): VNode {
  const [limits, setLimits] = useState({ limit: '', rate: '' })
  const words = t.deadLetters
  const field = (name: 'limit' | 'rate'): VNode => (
    <Field label={words[name]}>
      <input
        type="number"
        min={1}
        placeholder={words.unlimited}
        value={limits[name]}
        onInput={(event) => setLimits({ ...limits, [name]: event.currentTarget.value })}
      />
    </Field>
  )
  const request = {
    queue,
    dryRun: false,
    ...(group && { group: { reason: group.reason, error: group.error } }),
    ...(limits.limit && { limit: Number(limits.limit) }),
    ...(limits.rate && { rate: Number(limits.rate) }),
  }
  return (
    <Action
      name="replay"
      label={words.replay}
      onEnd={onEnd}
      request={request}
      limitedTo={({ replayed }) => (replayed > 0 ? { ...request, limit: replayed } : undefined)}
      result={({ replayed, skipped, dryRun }) => (
        <Notice tone={dryRun ? 'neutral' : 'ok'}>
          {(dryRun ? words.wouldReplay : words.replayed)(number(replayed), number(skipped))}
        </Notice>
      )}
    >
      <p>{words.replayMeans}</p>
      <Facts
        of={[
          [t.queues.queue, names(queue)],
          [words.error, group && titleOf(group)],
        ]}
      />
      <div class="columns">
        {field('limit')}
        {field('rate')}
      </div>
    </Action>
  )
}
