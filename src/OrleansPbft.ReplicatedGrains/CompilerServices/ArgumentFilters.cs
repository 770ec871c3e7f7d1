using System.ComponentModel;
using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using Microsoft.Extensions.Logging;

namespace OrleansPbft.ReplicatedGrains.CompilerServices;

/// <summary>
/// Changes or refuses an argument that would make a call of .NET depend on the machine. Outside of a replicated call,
/// nothing changes. See <see cref="Costs"/>.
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

    /// <summary>Gives tuples and structs of the grain's own types equal hash codes in every process.</summary>
    public static IEqualityComparer<T>? Stable<T>(IEqualityComparer<T>? comparer) =>
        GrainMeter.IsReplicated && (comparer is null || comparer == EqualityComparer<T>.Default)
            ? StableEqualityComparer<T>.IfNeeded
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

    /// <summary>Takes a time without a zone as UTC.</summary>
    public static DateTime Utc(DateTime time) =>
        GrainMeter.IsReplicated ? DateTime.SpecifyKind(time, DateTimeKind.Utc) : time;

    /// <summary>Makes UTC the local zone.</summary>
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
    /// Makes a date invalid unless it begins with its year, as in ISO 8601. .NET would take a missing year from the
    /// machine's clock.
    /// </summary>
    public static string? YearFirst(string? date) =>
        date is null
        || !GrainMeter.IsReplicated
        || (date is [_, _, _, _, '-', ..] && !date.AsSpan(0, 4).ContainsAnyExceptInRange('0', '9'))
            ? date
            : "";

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
        if (task is Task { IsCompleted: false })
            GrainMeter.Refuse("The call asked for the result of a task that has not completed. Use await.");
    }

    /// <summary>Keeps the code after an await in the call. Otherwise it could run on the thread pool.</summary>
    public static bool KeepContext(bool continueOnCapturedContext) =>
        continueOnCapturedContext || GrainMeter.IsReplicated;

    /// <summary>Keeps the log level of a replica from changing results and steps.</summary>
    public static ILogger? AlwaysEnabled(ILogger? logger) =>
        logger is null or AlwaysEnabledLogger || !GrainMeter.IsReplicated ? logger : new AlwaysEnabledLogger(logger);
}
