import type { Frame, Playback } from '../../simulator/index.ts'
import type { Labels, Remark, Scene } from './scene.ts'

/** The labels of one run. */
export interface RunLabels extends Pick<Labels, 'request' | 'result'> {
  /** Undefined for heartbeat traffic. */
  message(message: unknown): string | undefined
  remarks(frame: Frame<unknown>): readonly Remark[]
}

/**
 * Labels the messages of a run and explains its frames. A periodic message counts as a heartbeat while it only repeats
 * the last one on its link. It is shown again after a restart of either node, and when the link fails or recovers.
 */
export function annotate(
  { labels, explain }: Scene,
  playback: Playback<unknown>,
  endMicros: number,
): RunLabels {
  const { periodic = [] } = labels
  const texts = new Map<unknown, string>()
  const remarks = new Map<Frame<unknown>, readonly Remark[]>()
  const latest = new Map<string, string>()
  const isRepeat = (key: string, content: string): boolean => {
    const before = latest.get(key)
    latest.set(key, content)
    return before === content
  }
  const starts: number[] = []
  const last = playback.frameAt(endMicros)
  for (let number = 0; number <= last; number++) {
    const frame = playback.frame(number)!
    for (const event of frame.events) {
      if (event.type === 'started') starts[event.node] = number
      if (event.type !== 'sent') continue
      const { from, to, message, takesMicros } = event
      const label = labels.message(message, frame.nodes[from])
      if (label === undefined) continue
      // The no-ops of two terms have the same label.
      const position = JSON.stringify(message, ['term', 'prevLogIndex'])
      const content = `${label} ${position} ${starts[from]} ${starts[to]} ${takesMicros === undefined}`
      if (!periodic.includes(message.type) || !isRepeat(`${from} ${to} ${message.type}`, content))
        texts.set(message, label)
    }
    if (!explain || number === 0) continue
    // A request that is resent gets the same refusal again.
    const isNew = ({ node, type, values }: Remark): boolean =>
      !isRepeat(`${node} ${type} ${values['peer']}`, JSON.stringify(values))
    remarks.set(frame, explain(playback.frame(number - 1)!.nodes, frame).filter(isNew))
  }
  return { ...labels, message: (message) => texts.get(message), remarks: (frame) => remarks.get(frame) ?? [] }
}
