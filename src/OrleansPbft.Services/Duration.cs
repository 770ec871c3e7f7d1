namespace OrleansPbft.Services;

/// <summary>Reads a duration that a person has written.</summary>
internal static class Duration
{
    /// <summary>
    /// Accepts only <c>[-][d.]hh:mm:ss[.f]</c> with hours below 24. The parsers of .NET guess the unit: they take
    /// <c>30</c> for 30 days, <c>24:00:00</c> for 24 days, and <c>01:30</c> for an hour and a half.
    /// </summary>
    public static bool TryParse(string text, out TimeSpan duration) =>
        TimeSpan.TryParseExact(text, "c", CultureInfo.InvariantCulture, out duration) && text.Count(':') == 2;
}
