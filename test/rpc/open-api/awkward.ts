// Definitions whose schemas are hard to put into one document.
import * as v from 'valibot'
import { z } from 'zod'
import { callback, defineError, defineService } from '../../../src/rpc/index.ts'

const Tree = z.object({
  value: z.number(),
  get children() {
    return z.array(Tree)
  },
})
const Chain = z.object({
  name: z.string(),
  get next() {
    return Chain.optional()
  },
})
/** Its input and its output differ, because of the default. */
const Page = z.object({ size: z.number().default(10) }).meta({ id: 'Page' })
const Odd = z.object({ $ref: z.string(), default: Tree }).meta({ id: 'a/b 名' })
const Cycle = defineError('TREE_CYCLE', { httpStatus: 422, data: z.object({ at: Chain }) })

export const recursive = defineService('树 / tree', {
  methods: {
    root: { input: [Tree], output: Tree },
    inner: { input: [z.object({ tree: Tree }), z.object({ chain: Chain }).optional()], errors: [Cycle] },
    pages: { input: [z.object({ page: Page })], stream: z.object({ page: Page }) },
    odd: { input: [z.array(Odd)], output: z.object({ $ref: z.string() }).default({ $ref: '#' }) },
  },
})

export const incomplete = defineService('event', {
  methods: {
    get: { input: [v.string()], output: z.object({ name: z.string(), at: z.date() }) },
    follow: { input: [callback({})] },
    count: { input: [z.string(), callback({ optional: true })], output: z.number() },
  },
})
