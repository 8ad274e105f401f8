import type { ComponentChildren, VNode } from 'preact'
import type { CallCounts, Percentile, ServiceCalls } from '../../../../src/tools/console/api.ts'
import { pageOf } from '../../../../src/tools/inspect/paging.ts'
import { List } from '../parts/layout.tsx'
import { count, detail, NONE, Notice, names, prose } from '../parts/text.tsx'
import { listQuery } from '../route.ts'
import { number } from '../words/format.ts'
import { t } from '../words/language.ts'

/** The recent calls of a service, and the instances whose calls are missing from them. */
export function CallsCard({ calls: { read, unread, methods } }: { readonly calls: ServiceCalls }): VNode {
  const words = t.calls
  const total = unread.reduce((sum, { count }) => sum + count, read)
  const none = read < total ? words.noneOnRead : words.none
  return (
    <>
      {unread.map(({ reason, count, address, problem }) => (
        <Notice key={reason} tone="warning" title={words.unread(count)}>
          <p>{prose(words.reasons[reason])}</p>
          {detail([names(address), problem && `: ${problem}`])}
        </Notice>
      ))}
      <List
        title={words.title}
        tools={<span class="quiet">{words.read(read, total)}</span>}
        prefix="calls-"
        page={pageOf(methods, listQuery('calls-'), (row) => `${row.name ?? words.unknown} ${codesText(row)}`)}
        keyOf={({ name = '' }) => name}
        empty={read === 0 ? words.notKnown : none}
        columns={[
          [
            t.services.method,
            ({ name }) => (name === undefined ? words.unknown : <code>{names(name)}</code>),
            'text',
          ],
          [words.calls, ({ calls }) => count(calls), 'number'],
          [words.errors, ({ errors }) => count(errors, 'critical'), 'number'],
          [words.errorRate, errorRate, 'number'],
          [words.mean, ({ latency }) => (latency ? milliseconds(latency.meanMs) : NONE), 'number'],
          ['p50', ({ latency }) => bound(latency?.p50), 'number'],
          ['p99', ({ latency }) => bound(latency?.p99), 'number'],
          [words.codes, (row) => (row.errors > 0 ? <code>{codesText(row, '\n')}</code> : NONE), 'text'],
        ]}
      />
    </>
  )
}

export function codesText({ codes }: CallCounts, separator = ', '): string {
  return codes.map(({ code, count }) => `${code} ×\u00a0${number(count)}`).join(separator)
}

function errorRate({ calls, errors }: CallCounts): VNode {
  const percent = (100 * errors) / Math.max(1, calls)
  // Rounding must not turn some errors into none.
  const text = percent > 0 && percent < 0.1 ? '< 0.1' : number(percent)
  return <span class={errors === 0 ? 'quiet' : 'critical'}>{text}%</span>
}

function bound(percentile: Percentile | undefined): ComponentChildren {
  return percentile ? `${percentile.isAbove ? '>' : '≤'} ${milliseconds(percentile.boundMs)}` : NONE
}

function milliseconds(ms: number): string {
  return ms < 1_000 ? `${number(ms)} ms` : `${number(ms / 1_000)} s`
}
