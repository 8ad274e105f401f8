package demo;

import java.io.Serializable;
import java.time.*;
import java.util.*;
import java.util.concurrent.atomic.AtomicLong;

/** The other mapped classes of java.time and java.util. */
public class Values implements Serializable {
  private static final LocalDateTime MOMENT = LocalDateTime.of(2024, 2, 29, 8, 5, 1, 120000000);

  public ZonedDateTime zoned;
  public OffsetDateTime offset;
  public OffsetTime clock;
  public Duration duration;
  public Period period;
  public ZoneId zone;
  public ZoneOffset shift;
  public Year year;
  public YearMonth yearMonth;
  public MonthDay monthDay;
  public DayOfWeek weekday;
  public Locale locale;
  public Currency currency;
  public Calendar calendar;
  public BitSet bits;
  public EnumSet<User.Role> roles;
  // Declared as Map, because Hessian cannot create an EnumMap.
  public Map<User.Role, Integer> byRole;
  public SortedSet<String> sorted;
  public TreeMap<String, Long> tree;
  public Deque<Integer> deque;
  /** Has no mapping of its own. */
  public AtomicLong counter;

  static Values filled() {
    Values v = new Values();
    v.zoned = MOMENT.atZone(ZoneId.of("Asia/Shanghai"));
    v.offset = MOMENT.atOffset(ZoneOffset.ofHoursMinutes(-3, -30));
    v.clock = MOMENT.toLocalTime().atOffset(ZoneOffset.UTC);
    v.duration = Duration.ofMillis(-3_601_500);
    v.period = Period.of(1, -2, 3);
    v.zone = ZoneId.of("Europe/Paris");
    v.shift = ZoneOffset.ofHours(8);
    v.year = Year.of(2024);
    v.yearMonth = YearMonth.of(2024, 2);
    v.monthDay = MonthDay.of(2, 29);
    v.weekday = DayOfWeek.MONDAY;
    v.locale = Locale.CHINA;
    v.currency = Currency.getInstance("CNY");
    v.calendar = Calendar.getInstance();
    v.calendar.setTimeInMillis(1700000000123L);
    v.bits = BitSet.valueOf(new long[] {Long.MIN_VALUE, 1});
    v.roles = EnumSet.of(User.Role.ADMIN);
    v.byRole = new EnumMap<>(Map.of(User.Role.BUYER, 2));
    v.sorted = new TreeSet<>(List.of("b", "a"));
    v.tree = new TreeMap<>(Map.of("a", 1L));
    v.deque = new ArrayDeque<>(List.of(1, 2));
    v.counter = new AtomicLong(7);
    return v;
  }

  @Override
  public String toString() {
    return Arrays.toString(new Object[] {
      zoned, offset, clock, duration, period, zone, shift, year, yearMonth, monthDay, weekday, locale, currency,
      calendar == null ? null : calendar.getTimeInMillis(), bits, roles, byRole, sorted, tree, deque, counter
    });
  }
}
