using System.Globalization;

namespace OrleansPbft.Core;

/// <summary>
/// Runs a service under the invariant culture until it is disposed: what the service formats or compares must not
/// depend on the host's settings.
/// </summary>
internal readonly ref struct CommonCulture : IDisposable
{
    private readonly CultureInfo _culture;
    private readonly CultureInfo _uiCulture;

    private CommonCulture(CultureInfo culture, CultureInfo uiCulture) => (_culture, _uiCulture) = (culture, uiCulture);

    public static CommonCulture Enter()
    {
        var hosts = new CommonCulture(CultureInfo.CurrentCulture, CultureInfo.CurrentUICulture);
        Set(CultureInfo.InvariantCulture, CultureInfo.InvariantCulture);
        return hosts;
    }

    public void Dispose() => Set(_culture, _uiCulture);

    private static void Set(CultureInfo culture, CultureInfo uiCulture)
    {
        // Setting a culture allocates, even if nothing changes.
        if (!ReferenceEquals(CultureInfo.CurrentCulture, culture))
            CultureInfo.CurrentCulture = culture;
        if (!ReferenceEquals(CultureInfo.CurrentUICulture, uiCulture))
            CultureInfo.CurrentUICulture = uiCulture;
    }
}
