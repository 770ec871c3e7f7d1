namespace OrleansPbft.Core;

/// <summary>
/// Runs a service under the invariant culture until it is disposed: what the service formats or compares must not
/// depend on the host's settings.
/// </summary>
internal readonly ref struct CommonCulture(CultureInfo hostCulture, CultureInfo hostUICulture) : IDisposable
{
    public static CommonCulture Enter()
    {
        var hosts = new CommonCulture(CultureInfo.CurrentCulture, CultureInfo.CurrentUICulture);
        Set(CultureInfo.InvariantCulture, CultureInfo.InvariantCulture);
        return hosts;
    }

    public void Dispose() => Set(hostCulture, hostUICulture);

    private static void Set(CultureInfo culture, CultureInfo uiCulture)
    {
        // Setting a culture allocates, even if nothing changes.
        if (!ReferenceEquals(CultureInfo.CurrentCulture, culture))
            CultureInfo.CurrentCulture = culture;
        if (!ReferenceEquals(CultureInfo.CurrentUICulture, uiCulture))
            CultureInfo.CurrentUICulture = uiCulture;
    }
}
