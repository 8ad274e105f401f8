// The TypeScript side of demo.Greeter in examples/java-interop.
export const GREETER = 'demo.Greeter'

export const TYPES = {
  interfaces: {
    [GREETER]: {
      hello: 'String hello(String name)',
      repeat: 'String hello(String name, int times)',
      add: 'long add(int, long)',
      twice: 'BigDecimal twice(BigDecimal)',
      sample: 'demo.Sample sample()',
      describe: 'String describe(demo.Sample)',
      rename: 'List<demo.User> rename(List<demo.User>, demo.User)',
      fail: 'void fail(String)',
      values: 'demo.Values values()',
      describeValues: 'String describeValues(demo.Values)',
    },
  },
  classes: {
    'demo.User$Role': 'enum',
    'demo.User': { id: 'long', role: 'demo.User$Role' },
    'demo.Values': {
      zoned: 'ZonedDateTime',
      offset: 'OffsetDateTime',
      clock: 'OffsetTime',
      duration: 'Duration',
      period: 'Period',
      zone: 'ZoneId',
      shift: 'ZoneOffset',
      year: 'Year',
      yearMonth: 'YearMonth',
      monthDay: 'MonthDay',
      weekday: 'DayOfWeek',
      locale: 'Locale',
      currency: 'Currency',
      calendar: 'Calendar',
      bits: 'BitSet',
      roles: 'EnumSet<demo.User$Role>',
      byRole: 'EnumMap<demo.User$Role, Integer>',
      sorted: 'SortedSet<String>',
      tree: 'TreeMap<String, Long>',
      deque: 'Deque<Integer>',
      counter: 'java.util.concurrent.atomic.AtomicLong',
    },
    'demo.Sample': {
      tiny: 'byte',
      small: 'short',
      id: 'long',
      ratio: 'Float',
      letter: 'char',
      price: 'BigDecimal',
      huge: 'BigInteger',
      stamp: 'java.sql.Timestamp',
      instant: 'Instant',
      day: 'LocalDate',
      time: 'LocalTime',
      moment: 'LocalDateTime',
      uuid: 'UUID',
      bytes: 'byte[]',
      numbers: 'int[]',
      names: 'String[]',
      users: 'List<demo.User>',
      ids: 'Set<Long>',
      byId: 'Map<Long, demo.User>',
    },
  },
}

export const USER = { id: 1n, name: 'Li', role: 'ADMIN' }

/** `Sample.filled()`. */
export const SAMPLE = {
  flag: true,
  tiny: -7,
  small: 300,
  count: -70000,
  id: 9007199254740993n,
  ratio: 1.5,
  mass: 12.345,
  letter: '键',
  text: 'HHKB键盘😀',
  absent: null,
  price: '1980.10',
  huge: -123456789012345678901234567890n,
  date: new Date(1700000000123),
  stamp: new Date(1700000040000),
  instant: '2023-11-14T22:13:20.123456789Z',
  day: '2024-02-29',
  time: '08:05:00',
  moment: '2024-02-29T08:05:01.120',
  uuid: 'f81d4fae-7dec-11d0-a765-00a0c91e6bf6',
  bytes: new Uint8Array([0, 255, 2]),
  numbers: [1, 2],
  names: ['a', null],
  users: [USER, USER],
  fixed: ['x', 'y'],
  ids: new Set([5n]),
  byId: new Map([[1n, USER]]),
}

/** `Sample.filled().toString()`. */
export const SAMPLE_TEXT =
  '[true, -7, 300, -70000, 9007199254740993, 1.5, 12.345, 键, HHKB键盘😀, null, 1980.10, -123456789012345678901234567890, ' +
  '1700000000123, 1700000040000, 2023-11-14T22:13:20.123456789Z, 2024-02-29, 08:05, 2024-02-29T08:05:01.120, ' +
  'f81d4fae-7dec-11d0-a765-00a0c91e6bf6, [0, -1, 2], [1, 2], [a, null], [1:Li:ADMIN, 1:Li:ADMIN], [x, y], 5, 1:Li:ADMIN]'
