using NodaTime;
using NodaTime.TimeZones;

namespace OrleansPbft.ClientConsole.Tables;

/// <summary>Converts the dates and times of one column to ISO 8601. It guesses no order, no century and no zone.</summary>
/// <remarks>Each method throws a <see cref="FormatException"/> whose message continues a sentence that begins with the cell.</remarks>
internal sealed partial class TimeParser(TableFormat format, ColumnForm form)
{
    private const int MaxDecimals = 7; // of .NET. NodaTime's types have two more

    private static readonly string[] Unambiguous =
    [
        "yyyy-M-d",
        "yyyy/M/d",
        "yyyy.M.d",
        "yyyyMMdd",
        "d MMM yyyy",
        "d MMMM yyyy",
        "d-MMM-yyyy",
        "MMM d, yyyy",
        "MMMM d, yyyy",
    ];

    private static readonly string[] DayFirst = ["d/M/yyyy", "d-M-yyyy", "d.M.yyyy"];
    private static readonly string[] MonthFirst = ["M/d/yyyy", "M-d-yyyy"]; // no country writes this order with dots
    private static readonly string[] Clocks = ["H:mm:ss", "H:mm", "h:mm:sstt", "h:mmtt"];

    private readonly DateTimeFormatInfo _years = new()
    {
        Calendar = new GregorianCalendar { TwoDigitYearMax = (format.FirstYear ?? 2000) + 99 },
    };

    private DateTimeZone? Zone =>
        field ??= format.TimeZone is null or TableFormat.KeepZone ? null : FindZone(format.TimeZone);

    /// <summary>Finds a zone by its IANA name or its name on Windows. .NET knows both only with ICU.</summary>
    public static DateTimeZone FindZone(string name) =>
        DateTimeZoneProviders.Tzdb.GetZoneOrNull(
            TzdbDateTimeZoneSource.Default.WindowsToTzdbIds.GetValueOrDefault(name, name)
        ) ?? throw new UsageException($"There is no time zone '{name}'. Try UTC, or a name such as Europe/Berlin.");

    /// <summary>True for a pattern that is also read without an option.</summary>
    public static bool IsBuiltIn(string pattern) => Unambiguous.Concat(DayFirst).Concat(MonthFirst).Contains(pattern);

    public static bool Reads(string type) =>
        type
            is "dateonly"
                or "localdate"
                or "timeonly"
                or "localtime"
                or "datetime"
                or "localdatetime"
                or "datetimeoffset"
                or "offsetdatetime"
                or "instant";

    /// <param name="type">The name of the type in a schema.</param>
    /// <param name="isTyped">True for a workbook's date, to which the user's patterns do not apply.</param>
    public string Parse(string text, string type, bool isTyped = false)
    {
        var parts = Grammar().Match(text).Groups;
        var (date, zone) = (parts["date"].Value, parts["zone"].Value);
        var time = parts["clock"].Success ? ParseClock(parts["clock"].Value + parts["half"].Value) : default;
        var decimals = parts["decimals"].Value.TrimEnd('0');
        if (decimals.Length > MaxDecimals + (type is "timeonly" or "datetime" or "datetimeoffset" ? 0 : 2))
            throw new FormatException($"has more decimals than the type {type} keeps.");
        var fraction = decimals is "" ? "" : $".{decimals}";
        var endsDay = parts["clock"].Value is ['2', '4', ..];
        if (
            endsDay
            && (time != default || fraction is not "" || type is "timeonly" or "localtime" or "dateonly" or "localdate")
        )
            throw new FormatException("has the hour 24, which only the end of a day with its date can have.");
        if (type is "timeonly" or "localtime")
            return date is "" && zone is ""
                ? string.Create(CultureInfo.InvariantCulture, $"{time:HH:mm:ss}{fraction}")
                : throw new FormatException("is not a time of day, such as 13:45:00.");
        var day = (isTyped ? TryParseDate(date, "yyyy-MM-dd") : null) ?? ParseDate(date);
        if (type is "dateonly" or "localdate")
            return time == default && fraction is "" && zone is ""
                ? day.ToString("O", CultureInfo.InvariantCulture)
                : throw new FormatException("has a time, but the column takes only a date.");
        if (endsDay && day == DateOnly.MaxValue)
            throw new FormatException("is after the year 9999.");
        var local = day.AddDays(endsDay ? 1 : 0).ToDateTime(time);
        if (type is "localdatetime" && zone is not "")
            throw new FormatException("has a zone, but the column takes only a local time.");
        if (type is "datetime" && format.TimeZone is null)
            form.Prove(
                zone is "" ? "no zone" : "an offset from UTC",
                "Give --time-zone with the zone of times that have none, or --time-zone keep to store both kinds."
            );
        if (type is "localdatetime" || (type is "datetime" && zone is "" && Zone is null))
            return string.Create(CultureInfo.InvariantCulture, $"{local:s}{fraction}");
        var moment = Locate(local, zone);
        return type is "datetime" or "instant"
            ? string.Create(CultureInfo.InvariantCulture, $"{moment.UtcDateTime:s}{fraction}Z")
            : string.Create(CultureInfo.InvariantCulture, $"{local:s}{fraction}{moment:zzz}");
    }

    private static TimeOnly ParseClock(string text) =>
        TimeOnly.TryParseExact(text, Clocks, CultureInfo.InvariantCulture, DateTimeStyles.None, out var time)
            ? time
            : throw new FormatException("has no valid time of day.");

    private static DateOnly? TryParseDate(string text, params string[] patterns) =>
        DateOnly.TryParseExact(text, patterns, CultureInfo.InvariantCulture, DateTimeStyles.None, out var date)
            ? date
            : null;

    [GeneratedRegex(
        @"^(?<date>.*?)((^|T|,?\s)(?<clock>[0-9]{1,2}:[0-9]{2}(:[0-9]{2})?)((?<=:..:..)[.,](?<decimals>[0-9]+))?\s?(?<half>[AP]M)?\s?(?<zone>Z|UTC|[+-][0-9]{2}(:?[0-9]{2})?)?)?\z",
        RegexOptions.ExplicitCapture | RegexOptions.Singleline | RegexOptions.IgnoreCase
    )]
    private static partial Regex Grammar();

    private DateOnly ParseDate(string text)
    {
        if (format.DateFormats is not [])
        {
            form.NoteOption(string.Join(" or ", format.DateFormats));
            return ParseWithPatterns(text);
        }

        if (TryParseDate(text, Unambiguous) is { } date)
            return date;
        var chosen = form.Choose(
            ("the day first", TryParseDate(text, DayFirst)?.ToString("O", CultureInfo.InvariantCulture)),
            ("the month first", TryParseDate(text, MonthFirst)?.ToString("O", CultureInfo.InvariantCulture)),
            "Give --date-format for each form in the file, such as d/M/yyyy or M/d/yyyy."
        );
        return chosen is not null
            ? DateOnly.ParseExact(chosen, "O", CultureInfo.InvariantCulture)
            : throw new FormatException(
                text.All(char.IsAsciiDigit)
                    ? "is not a date. If it is a spreadsheet's number of a day, format its column as dates."
                    : "is not a date such as 2026-12-31. For other forms, give the pattern of each, as in --date-format d/M/yy --first-year 1950."
            );
    }

    private DateOnly ParseWithPatterns(string text) =>
        format
            .DateFormats.Select(pattern => TryParseWithCentury(text, pattern))
            .OfType<DateOnly>()
            .Distinct()
            .ToArray() switch
        {
            [var date] => date,
            [var first, var second, ..] => throw new FormatException(
                $"may mean {first:O} or {second:O}, because two patterns fit it. Write it as one of those."
            ),
            _ => TryParseDate(text, "yyyy-MM-dd")
                ?? throw new FormatException(
                    $"is not a date of the form {string.Join(" or ", format.DateFormats)}. Repeat --date-format for each form in the file."
                ),
        };

    private DateOnly? TryParseWithCentury(string text, string pattern) =>
        !DateOnly.TryParseExact(text, pattern, _years, DateTimeStyles.None, out var date) ? null
        : format.FirstYear is not null || pattern.Contains("yyy", StringComparison.Ordinal) ? date
        : throw new FormatException("has no century. Give --first-year, the earliest year that two digits can mean.");

    private DateTimeOffset Locate(DateTime local, string zone)
    {
        if (zone is "")
        {
            var rules = Zone
                ?? throw new FormatException("has no time zone. Give --time-zone, such as UTC or Europe/Berlin.");
            form.NoteOption($"the zone {format.TimeZone}");
            if (rules.MapLocal(LocalDateTime.FromDateTime(local)) is not { Count: 1 } mapping)
                throw new FormatException(
                    $"falls into a change of the clocks in {format.TimeZone}. Add its offset, such as +01:00."
                );
            var offset = mapping.EarlyInterval.WallOffset.ToTimeSpan();
            zone = string.Create(CultureInfo.InvariantCulture, $"{(offset < TimeSpan.Zero ? '-' : '+')}{offset:hhmm}");
        }

        var text = string.Create(
            CultureInfo.InvariantCulture,
            $"{local:s}{(char.IsLetter(zone[0]) ? "+0000" : zone.PadRight("+0000".Length, '0'))}"
        );
        return DateTimeOffset.TryParse(text, CultureInfo.InvariantCulture, out var moment)
            ? moment
            : throw new FormatException("has no valid offset from UTC.");
    }
}
