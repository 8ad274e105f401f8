import { expect, test, vi } from 'vitest'
import { double } from './subject.ts'

test('asserts', async () => expect(await double(2)).toBe(4))
test('polls', () => expect.poll(() => double(2)).toBe(4))
test('waits', () => vi.waitFor(async () => expect(await double(2)).toBe(4), 100))
