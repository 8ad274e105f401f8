import { describe, expect, it } from 'vitest'
import { classify } from '../../src/sql/guards/transaction-control.ts'

const kindsOf = (text, syntax, quotes = syntax === 'mysql' ? `'"` : '') =>
  classify(text, syntax, quotes).controls.map(({ kind }) => kind)

describe('the classification of statements', () => {
  it.each([
    ['postgres', 'START TRANSACTION ISOLATION LEVEL SERIALIZABLE READ ONLY, DEFERRABLE', ['begin']],
    ['postgres', 'end work; abort; commit and no chain', ['commit', 'rollback', 'commit']],
    ['postgres', 'rollback work to savepoint a; release a; savepoint commit', []],
    ['postgres', "set transaction snapshot '1'; prepare transaction as select 1; reset role", []],
    ['postgres', 'set session characteristics as transaction read only', ['set-session']],
    ['postgres', 'select 1 as a$$; commit; select $1$$;$$', ['commit']],
    ['postgres', '-- a\rcommit', ['commit']],
    ['postgres', `/* ; */ BEGIN -- ;\n; select '; commit', $$; commit$$; Rollback`, ['begin', 'rollback']],
    ['postgres', 'create procedure p() begin atomic end; end', ['commit']],
    ['postgres', 'create function f() returns int begin atomic select 1; select 2; end', []],
    [
      'postgres',
      "prepare transaction 'a'; rollback prepared 'a'; reset all",
      ['refused', 'refused', 'refused'],
    ],
    ['mysql', '/*!50000 commit */; /*M!100100 rollback */; /*+ commit */', ['commit', 'rollback']],
    ['mysql', 'select 2*/*;commit*/3; select 1--1; commit', ['commit']],
    ['mysql', 'set autocommit = 0; set @autocommit = 1; set @a = @@autocommit; analyze select 1', []],
    [
      'mysql',
      'SET SESSION autocommit=ON; set @@autocommit := 1; analyze table a',
      ['refused', 'refused', 'refused'],
    ],
    ['mysql', 'create temporary table a (b int); drop temporary table a; drop prepare a; xa recover', []],
    ['mysql', 'begin not atomic begin do 1; end; end', []],
    ['mysql', 'if 0 then do 1; rollback; end if', ['refused']],
    ['sqlite', '\ufeffEND TRANSACTION;', ['commit']],
    ['sqlite', 'create trigger t after insert on a begin select 1; end', []],
  ])('%s: %j', (syntax, text, kinds) => expect(kindsOf(text, syntax)).toEqual(kinds))

  it('reads statements of many megabytes', () => {
    const rows = `('${"it''s; ".repeat(10)}', 1),`.repeat(50_000)
    const text = `insert into a values ${rows} ('${';'.repeat(5_000_000)}', 2); commit`
    for (const syntax of ['postgres', 'mysql']) expect(kindsOf(text, syntax)).toEqual(['commit'])
  })
})
