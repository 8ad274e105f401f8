import fc from 'fast-check'
import { expect, it } from 'vitest'
import { type SqliteConnection, sqliteOf } from '../../src/sql/connection/sqlite/index.ts'
import { effort, firstSeed } from '../effort.ts'
import { dump, messageOf, openBranchFile, temporaryDirectory } from './sqlite-pair.ts'

/** Tables of every kind, in which one change causes others, with gaps in the rowids and rows that break their constraints. */
const SETUP = `
create table "a ""table""" ("the 'key'" text collate nocase unique, value, twice as (value || value));
create table numbered (id integer primary key autoincrement, name text unique, rowid text);
create table keyed (x, y text, value real, primary key (y, x)) without rowid;
create table cased (k text collate nocase, value, primary key (k collate binary)) without rowid;
create table tree (id text primary key, up references tree on update cascade on delete cascade) without rowid;
create table child (
  name text references numbered (name) on delete cascade on update cascade,
  y text default 'b', x default 1, foreign key (y, x) references keyed (y, x) on delete set null
);
create table heap (k, value, rowid as (7), size as (length(hex(value))) stored);
create table named (k text primary key, value unique on conflict replace);
create table typed (id integer primary key desc, value any) strict;
create table checked (id integer primary key, due int check (due > 0), value);
create table late (id int primary key, up references numbered deferrable initially deferred, value) without rowid;
pragma foreign_keys = off; pragma ignore_check_constraints = on;
insert into heap values ('gap', 0), ('a', 1), ('b', 2), ('gap', 0), ('a', 1), ('B', null);
insert into named values ('gap', 0), ('a', 1), (null, 2), (null, 3);
delete from heap where k = 'gap'; delete from named where k = 'gap';
insert into checked values (1, -1, 0), (2, 1, 0);
insert into late values (0, -404, 0);
insert into numbered (name) values ('a'), ('b');
analyze;
pragma foreign_keys = on; pragma ignore_check_constraints = off`

const KEY = fc.constantFrom(`'a'`, `'B'`, `'b'`, `'it''s'`, '1', 'null', `cast(x'fffe' as text)`)
const VALUE = fc.oneof(
  KEY,
  fc.constantFrom('9e999', '-9e999', '0.1', '1.0', '-0.0', '5e-324', `x'00ff'`, `x''`, `''`),
  fc.constantFrom('9007199254740993', '9223372036854775807', '-9223372036854775808'),
  fc.constantFrom(`'zero' || char(0) || 'within'`, `char(10) || '; drop table keyed; --'`, `'数据库 🗄'`),
  fc.constantFrom(
    `cast(x'c328' as text)`,
    `cast(x'eda08000' as text)`,
    `cast(x'00d8' as text)`,
    `char(65279)`,
  ),
  fc.double({ noNaN: true, noDefaultInfinity: true }).map((value) => `${value}`),
)
const OR = fc.constantFrom('', 'or replace', 'or ignore', 'or fail')
const N = fc.nat(4).map(String)
const TABLE = fc.constantFrom('numbered', 'keyed', 'cased', 'child', 'heap', 'named', '"a ""table"""')

function sql(texts: TemplateStringsArray, ...parts: fc.Arbitrary<string>[]): fc.Arbitrary<string> {
  return fc.tuple(...parts).map((values) => String.raw({ raw: texts }, ...values))
}

const STATEMENT = fc.oneof(
  sql`insert ${OR} into tree values (${KEY}, ${KEY})`,
  sql`update ${OR} tree set id = ${KEY} where id <> ${KEY}`,
  sql`insert ${OR} into "a ""table""" values (${KEY}, ${VALUE})`,
  sql`update ${OR} "a ""table""" set "the 'key'" = ${KEY}, value = ${VALUE}`,
  sql`insert ${OR} into numbered (name, rowid) values (${KEY}, ${KEY})`,
  sql`update ${OR} numbered set name = ${KEY}, id = id + 3 where name = ${KEY}`,
  sql`insert ${OR} into keyed values (${KEY}, ${KEY}, ${VALUE})`,
  sql`update ${OR} keyed set x = ${KEY}, value = 2 where y = ${KEY}`,
  sql`insert ${OR} into cased values (${KEY}, ${VALUE})`,
  sql`update cased set value = ${VALUE} where k = ${KEY} collate binary`,
  sql`insert into child (name, y) values (${KEY}, ${KEY})`,
  sql`insert into heap values (${KEY}, ${VALUE})`,
  sql`insert ${OR} into heap (oid, k, value) values (${N} - 1, ${KEY}, ${VALUE})`,
  sql`update heap set value = ${VALUE} where oid % 3 = ${N}`,
  sql`delete from heap where oid % 4 = ${N}`,
  sql`insert ${OR} into named values (${KEY}, ${VALUE})`,
  sql`update ${OR} named set value = ${VALUE} where k is ${KEY}`,
  sql`insert into typed values (${N}, ${VALUE}) on conflict do update set value = excluded.value`,
  sql`update checked set value = ${VALUE}`,
  sql`update ${OR} checked set due = ${N}`,
  sql`insert into late values (1 + ${N}, ${N}, ${VALUE})`,
  sql`update late set value = ${VALUE}`,
  sql`delete from ${TABLE} where ${N} = 0`,
  sql`pragma ${fc.constantFrom('user_version', 'application_id')} = ${N}`,
  sql`pragma recursive_triggers = off`,
  fc.oneof(
    sql`update sqlite_sequence set seq = seq + ${N}`,
    sql`delete from sqlite_sequence`,
    sql`update sqlite_stat1 set stat = '${N}' where tbl = 'heap'`,
    sql`pragma defer_foreign_keys = on`,
  ),
  fc.constantFrom('savepoint a', 'savepoint a', 'rollback to a', 'release a'),
)

/** Run by another program between the vote and the commit, and after the plain transaction. */
const MAINTENANCE = [
  'vacuum',
  'alter table heap rename to pile; alter table numbered rename to counted; create table heap (k); vacuum',
  'alter table heap rename column k to key; alter table cased rename column value to worth; vacuum',
  'alter table checked drop column value; alter table checked add column other default 5',
  'alter table heap add column more default 1; create index by_value on heap (value); drop table typed',
  `create trigger stop before insert on heap begin select raise(abort, 'no'); end;
  create trigger wipe after delete on checked begin delete from cased; end`,
  `create table copy (k, value, rowid as (7), size as (length(hex(value))) stored);
  insert into copy select k, value from heap; drop table heap; alter table copy rename to heap`,
]

const TRANSACTION = fc.record({
  statements: fc.array(STATEMENT, { minLength: 1, maxLength: 16, size: 'max' }),
  decision: fc.constantFrom('commit', 'commit', 'commit', 'rollback'),
})
const TRANSACTIONS_PER_FILE = 8
const ROUNDS = Math.ceil(8 * effort)

/** Returns the error of each statement, and whether SQLite has accepted the commit. */
function runPlain(plain: SqliteConnection, statements: readonly string[], decision: string) {
  const attempt = (text: string): string | undefined => {
    try {
      return void plain.exec(text)
    } catch (error) {
      return messageOf(error)
    }
  }
  plain.exec('begin')
  const errors = statements.map(attempt)
  const isAccepted = attempt(decision) === undefined
  if (!isAccepted) plain.exec('rollback')
  return { errors, isAccepted }
}

it.each(['UTF-8', 'UTF-16le'])(
  'a prepared and committed branch leaves what a plain SQLite transaction leaves, in %s',
  async (encoding) => {
    const directory = await temporaryDirectory()
    const setup = `pragma encoding = '${encoding}'; ${SETUP}`
    const votes: string[] = []
    for (let seed = firstSeed; seed < firstSeed + ROUNDS * MAINTENANCE.length; seed++) {
      const subject = await openBranchFile(`${directory}/${seed}.db`, setup)
      const plain = (await sqliteOf(`sqlite:${directory}/${seed}-plain.db`)).connect()
      plain.exec(`pragma synchronous = off; ${setup}`)
      const transactions = fc.sample(TRANSACTION, { seed, numRuns: TRANSACTIONS_PER_FILE, unbiased: true })
      for (const [i, { statements, decision }] of transactions.entries()) {
        const maintenance =
          i === TRANSACTIONS_PER_FILE - 1 ? MAINTENANCE[seed % MAINTENANCE.length] : undefined
        const story = `seed ${seed}, transaction ${i}:\n${statements.join(';\n')}\n${maintenance}\n${decision}\n`
        const before = dump(plain)
        const { errors, vote, refusal } = await subject.vote(statements)
        votes.push(vote)
        expect(dump(subject.other), story).toEqual(before)
        if (vote === 'yes')
          expect(() => subject.other.exec('update checked set value = 1')).toThrow('try again')
        const expected = runPlain(plain, statements, vote === 'yes' ? decision : 'commit')
        expect({ errors, isAccepted: vote !== 'no' }, `${story}${refusal}`).toEqual(expected)
        if (maintenance) for (const connection of [subject.other, plain]) connection.exec(maintenance)
        if (vote === 'yes') expect(await subject.end(decision), story).toBe(true)
        expect(dump(subject.other, !maintenance), story).toEqual(dump(plain, !maintenance))
      }
      plain.close()
      await subject.close()
    }
    expect(votes.filter((vote) => vote === 'yes').length).toBeGreaterThan(votes.length / 2)
    expect(votes).toContain('no')
  },
  60_000 * ROUNDS,
)
