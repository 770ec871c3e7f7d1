namespace OrleansPbft.Admin;

/// <summary>A link that signs in to the dashboard once.</summary>
/// <param name="Link">The part that follows the silo's address.</param>
internal sealed record DashboardLink(string Link)
{
    public const string Path = "/v1/dashboard/links";
}

/// <summary>The token that a dashboard gets for the code of a <see cref="DashboardLink"/>.</summary>
internal sealed record DashboardSession(string Token)
{
    public const string Path = "/v1/dashboard/sessions";
}
