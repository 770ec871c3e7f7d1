using System.ComponentModel;

namespace OrleansPbft.ReplicatedGrains.CompilerServices;

/// <summary>
/// Changes or refuses arguments that would make a .NET method depend on the machine. The weaver inserts these filters
/// before the calls in grain code, as it does for <see cref="Costs"/>. Outside of a replicated call, the filters change
/// nothing.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
[Experimental("PBFT903")]
public static class ArgumentFilters
{
    private const DateTimeStyles LocalStyles = DateTimeStyles.AssumeLocal | DateTimeStyles.RoundtripKind;

    /// <summary>Orders strings by their code units. The default order comes from the machine's ICU library.</summary>
    public static IComparer<T>? Ordinal<T>(IComparer<T>? comparer) =>
        GrainMeter.IsReplicated && (comparer is null or OrdinalComparer<T> || comparer == Comparer<T>.Default)
            ? OrdinalComparer<T>.Simplest
            : comparer;

    /// <summary>Compares strings by their code units.</summary>
    public static StringComparison Ordinal(StringComparison comparison) =>
        comparison switch
        {
            _ when !GrainMeter.IsReplicated => comparison,
            StringComparison.CurrentCulture or StringComparison.InvariantCulture => StringComparison.Ordinal,
            StringComparison.CurrentCultureIgnoreCase or StringComparison.InvariantCultureIgnoreCase =>
                StringComparison.OrdinalIgnoreCase,
            _ => comparison,
        };

    /// <summary>Gives every NaN the same bits. Its sign depends on the processor, and on how the JIT optimizes.</summary>
    public static double CanonicalNaN(double value) =>
        double.IsNaN(value) && GrainMeter.IsReplicated ? double.NaN : value;

    /// <inheritdoc cref="CanonicalNaN(double)"/>
    public static float CanonicalNaN(float value) => float.IsNaN(value) && GrainMeter.IsReplicated ? float.NaN : value;

    /// <summary>Treats a time without a zone as UTC. A local time, which options can hold, keeps its instant.</summary>
    public static DateTime Utc(DateTime time) =>
        !GrainMeter.IsReplicated ? time
        : time.Kind == DateTimeKind.Local ? time.ToUniversalTime()
        : DateTime.SpecifyKind(time, DateTimeKind.Utc);

    /// <summary>Replaces <see cref="DateTimeKind.Local"/> with <see cref="DateTimeKind.Utc"/>.</summary>
    public static DateTimeKind Utc(DateTimeKind kind) =>
        GrainMeter.IsReplicated && kind == DateTimeKind.Local ? DateTimeKind.Utc : kind;

    /// <summary>Parses a <see cref="DateTime"/> with an offset to UTC, and not to the local zone.</summary>
    public static DateTimeStyles AdjustToUtc(DateTimeStyles styles)
    {
        if (!GrainMeter.IsReplicated)
            return styles;
        var assumed = styles.HasFlag(DateTimeStyles.AssumeLocal) ? DateTimeStyles.AssumeUniversal : DateTimeStyles.None;
        return (styles & ~LocalStyles) | assumed | DateTimeStyles.AdjustToUniversal;
    }

    /// <summary>Parses a <see cref="DateTimeOffset"/> without an offset as UTC.</summary>
    public static DateTimeStyles AssumeUtc(DateTimeStyles styles) =>
        GrainMeter.IsReplicated ? (styles & ~LocalStyles) | DateTimeStyles.AssumeUniversal : styles;

    /// <summary>
    /// Makes a date invalid unless it has a year of four digits. .NET would take a missing year from the machine's clock.
    /// </summary>
    public static string? WithYear(string? date)
    {
        if (date is null || !GrainMeter.IsReplicated || (date is [_, _, _, _, '-', ..] && IsNumberAt(date, 0)))
            return date;
        for (var at = 0; at < date.Length; at++)
        {
            // To test whether this four-digit number is the year, shift it into 2000-2399 and then into 2400-2799, and
            // check that the parsed year follows both times. A year taken from the clock cannot match both. Each shift
            // is a multiple of 400 years, after which the calendar repeats, so the date stays valid.
            if (IsNumberAt(date, at) && IsYear(date, at, 2000) && IsYear(date, at, 2400))
                return date;
        }

        return "";

        static bool IsNumberAt(string text, int at) =>
            text.AsSpan(at).IndexOfAnyExceptInRange('0', '9') is var end
            && (end == 4 || (end < 0 && text.Length == at + 4))
            && (at == 0 || !char.IsAsciiDigit(text[at - 1]));

        static bool IsYear(string text, int at, int cycle)
        {
            GrainMeter.Charge(GrainPrices.StepsPerDateText + text.Length);
            var year = cycle + (int.Parse(text.AsSpan(at, 4), CultureInfo.InvariantCulture) % 400);
            var moved = string.Create(CultureInfo.InvariantCulture, $"{text.AsSpan(0, at)}{year}{text.AsSpan(at + 4)}");
            return DateTimeOffset.TryParse(
                    moved,
                    CultureInfo.InvariantCulture,
                    DateTimeStyles.AssumeUniversal,
                    out var time
                )
                && time.Year == year;
        }
    }

    /// <summary>Replaces a file URI or a file path with an invalid URI, because operating systems parse them differently.</summary>
    public static string? Portable(string? uri, UriKind kind)
    {
        if (uri is null || !GrainMeter.IsReplicated)
            return uri;
        var text = uri.AsSpan().TrimStart();
        var isFile =
            text.StartsWith("file:", StringComparison.OrdinalIgnoreCase)
            || text is ['\\', ..] or ['/', '/', ..] or [_, ':' or '|', ..];
        return (kind == UriKind.Absolute && text is ['/', ..]) || (isFile && kind != UriKind.Relative)
            ? "invalid://:"
            : uri;
    }

    /// <summary>Applies <see cref="Portable"/> to a URI that must be absolute.</summary>
    public static string? Absolute(string? uri) => Portable(uri, UriKind.Absolute);

    /// <summary>Applies <see cref="Portable"/> to a URI that may be relative.</summary>
    public static string? Relative(string? uri) => Portable(uri, UriKind.RelativeOrAbsolute);

    /// <summary>Ends the call if an assertion fails. .NET would end the process, at every replica.</summary>
    public static void Holds(bool condition, string? message)
    {
        if (!condition)
            Fails(message);
    }

    /// <summary>Ends the call if an assertion fails, for an assertion whose message is not available as a string.</summary>
    public static void Holds(bool condition) => Holds(condition, null);

    /// <summary>Ends the call before <see cref="System.Diagnostics.Debug.Fail(string)"/> can end the process.</summary>
    public static void Fails(string? message) =>
        GrainMeter.Refuse(FailureText.Shorten($"An assertion has failed. {message}".TrimEnd()));

    /// <summary>Refuses a date format without a year.</summary>
    public static void RequireYear(string? format)
    {
        var hasYear = format is [var standard] ? standard is not ('m' or 'M' or 't' or 'T') : format?.Contains('y');
        if (hasYear == false)
            GrainMeter.Refuse("The call parsed a date without a year, which would come from the machine's clock.");
    }

    /// <summary>Refuses to parse a big integer with an exponent, whose cost does not follow from its length.</summary>
    public static void RefuseExponent(NumberStyles style)
    {
        if (style.HasFlag(NumberStyles.AllowExponent))
            GrainMeter.Refuse("The call parsed a BigInteger with NumberStyles.AllowExponent, whose cost has no limit.");
    }

    /// <summary>Refuses to wait for a task. Nothing else runs during a call, so it might never complete.</summary>
    public static void RequireCompleted(object? task)
    {
        if (task is not Task { IsCompleted: false } waiting)
            return;
        ICallTasks.Current?.Complete(waiting);
        if (!waiting.IsCompleted)
            GrainMeter.Refuse("The call asked for the result of a task that has not completed. Use await.");
    }

    /// <summary>Overrides <c>ConfigureAwait(false)</c>, which could move the rest of a grain call to the thread pool.</summary>
    public static bool KeepContext(bool continueOnCapturedContext) =>
        continueOnCapturedContext || GrainMeter.IsReplicated;

    /// <summary>Wraps a logger so that a replica's log level cannot change a call's result or its metered cost.</summary>
    public static ILogger? AlwaysEnabled(ILogger? logger) =>
        logger is null or AlwaysEnabledLogger || !GrainMeter.IsReplicated ? logger : new AlwaysEnabledLogger(logger);
}
