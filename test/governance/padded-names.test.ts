import { expect, it, onTestFinished } from 'vitest'
import { rulesFromCode } from '../../src/governance/index.ts'
import { ruleStore } from '../../src/governance/rules/rule-store.ts'
import { connect } from '../../src/index.ts'
import { logged } from '../server/logged.ts'

const documentOf = (selector) => ({ format: 1, rules: [{ ...selector, timeoutMs: 5 }] })

it.each([
  [{ method: ' buy ' }, ['rules[0].method is " buy "']],
  [{ service: 'order\u3000', group: 'cn *' }, ['service is "order\u3000", rules[0].group is "cn *"']],
  [{ method: 'buy now' }, []],
])(
  'a source accepts a rule for %j unchanged, and warns of white space around a name',
  (selector, expected) => {
    const warnings = logged('warning')
    expect(rulesFromCode(documentOf(selector)).current.book.document).toEqual(documentOf(selector))
    expect(warnings.map(({ problem }) => problem)).toEqual(
      expected.map((text) => expect.stringContaining(text)),
    )
  },
)

it('a store warns the writer of such a rule', async () => {
  const app = await connect('embedded:')
  onTestFinished(() => app.close())
  const warnings = logged('warning')
  expect(await ruleStore(app.coordination).set(documentOf({ method: ' buy ' }))).toBe(1)
  expect(warnings).toContainEqual(
    expect.objectContaining({ problem: expect.stringContaining('in the new rules, rules[0].method') }),
  )
})
