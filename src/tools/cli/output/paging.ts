import type { Command } from 'commander'
import { wholeNumber } from '../input/numbers.ts'
import { printMessage } from './output.ts'

export interface PageFlags {
  /** Counted from 1. Without it the whole list is printed. */
  readonly page?: number
  readonly pageSize: number
}

/** The items of one page, and the number of pages in the whole list. */
export interface Page<Item> {
  readonly items: readonly Item[]
  readonly pages: number
}

/** Adds `--page` and `--page-size` to a command. */
export function withPageFlags(verb: Command): Command {
  return verb
    .option('--page <n>', 'list only this page, counted from 1', wholeNumber(1, Number.MAX_SAFE_INTEGER))
    .option('--page-size <count>', 'entries on a page', wholeNumber(1, 500), 100)
}

/** Reads a whole list, and keeps only the items of the selected page. */
export async function selectPage<Item>(
  all: Iterable<Item> | AsyncIterable<Item>,
  { page, pageSize }: PageFlags,
): Promise<Page<Item>> {
  const items: Item[] = []
  let count = 0
  for await (const item of all) {
    count++
    if (page === undefined || Math.ceil(count / pageSize) === page) items.push(item)
  }
  return { items, pages: page === undefined ? 1 : Math.ceil(count / pageSize) }
}

/** Names the next page on stderr, if there is one. */
export function printNextPage({ page }: PageFlags, pages: number): void {
  if (page !== undefined && page < pages)
    printMessage(`page ${page} of ${pages}; continue with --page ${page + 1}`)
}
