using System.Text.RegularExpressions;

namespace OrleansPbft.Projections;

/// <summary>Finds the number or the time in a <see cref="VersionRow.Value"/>. A history has no types, so the form decides.</summary>
internal static partial class ComparableValues
{
    [GeneratedRegex(@"^-?([0-9]+(\.[0-9]+)?([Ee][+-]?[0-9]+)?|Infinity)\z", RegexOptions.ExplicitCapture)]
    private static partial Regex Number { get; }

    [GeneratedRegex(@"^-?((?<d>[0-9]+)\.)?(?<h>[0-9]+):(?<m>[0-9]{2}):(?<s>[0-9]{2}(\.[0-9]+)?)\z")]
    private static partial Regex Duration { get; }

    [GeneratedRegex(
        @"^(?<time>[0-9]{4}-[0-9]{2}(-[0-9]{2}(T[0-9:]{8}(\.[0-9]{1,6})?)?)?)((?<=\.[0-9]{6})[0-9]+)?(?<zone>Z|[+-][0-9]{2}:[0-9]{2})?\z"
    )]
    private static partial Regex Time { get; }

    /// <inheritdoc cref="VersionRow.NumericValue"/>
    public static double? NumberOf(string? value)
    {
        if (value is null)
            return null;
        if (Number.IsMatch(value))
            return double.Parse(value, CultureInfo.InvariantCulture);
        if (Duration.Match(value) is not { Success: true } duration)
            return null;
        var seconds = (PartOf("d") * 86_400) + (PartOf("h") * 3600) + (PartOf("m") * 60) + PartOf("s");
        return value[0] == '-' ? -seconds : seconds;

        double PartOf(string name) => double.Parse($"0{duration.Groups[name].Value}", CultureInfo.InvariantCulture);
    }

    /// <inheritdoc cref="VersionRow.TimeValue"/>
    /// <remarks>PostgreSQL keeps only microseconds, so further digits would have the row refused.</remarks>
    public static DateTime? TimeOf(string? value) =>
        value is not null
        && Time.Match(value) is { Success: true, Groups: var parts }
        && DateTimeOffset.TryParse(
            parts["time"].Value + parts["zone"].Value,
            CultureInfo.InvariantCulture,
            DateTimeStyles.AssumeUniversal,
            out var time
        )
            ? time.UtcDateTime
            : null;
}
