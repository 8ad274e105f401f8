import type { ListQuery, Page } from './types.ts'

const PAGE_SIZE_DEFAULT = 50

/** Searches and pages a list. `textOf` must return only text that the page shows, or a search would reveal secrets. */
export function pageOf<Item>(
  all: readonly Item[],
  { search = '', page = 1, pageSize = PAGE_SIZE_DEFAULT }: ListQuery,
  textOf: (item: Item) => string,
): Page<Item> {
  const wanted = search.trim().toLowerCase()
  const found = wanted === '' ? all : all.filter((item) => textOf(item).toLowerCase().includes(wanted))
  const pages = Math.max(1, Math.ceil(found.length / pageSize))
  const shown = Math.min(page, pages)
  return {
    items: found.slice((shown - 1) * pageSize, shown * pageSize),
    total: found.length,
    page: shown,
    pages,
  }
}

export function byName(one: { readonly name: string }, other: { readonly name: string }): number {
  return one.name < other.name ? -1 : Number(one.name > other.name)
}
