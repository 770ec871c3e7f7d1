namespace OrleansPbft.Server;

internal static class ProductVersion
{
    /// <summary>The version of OrleansPbft, without the commit.</summary>
    public static string Text =>
        typeof(ProductVersion)
            .Assembly.GetCustomAttribute<AssemblyInformationalVersionAttribute>()!
            .InformationalVersion.Split('+')[0];
}
