namespace OrleansPbft.Server;

/// <summary>The section <c>Pbft:Http:OpenId</c>: the provider whose access tokens make callers users of the silo's key.</summary>
internal sealed class OpenIdOptions
{
    /// <summary>The URL of your OpenID Connect provider, exactly as in its tokens (see <c>pbft docs http-security</c>).</summary>
    public string Issuer { get; set; } = "";

    /// <summary>The audience that the provider's access tokens must name.</summary>
    public string Audience { get; set; } = "";

    /// <summary>The claim with the user's name, to which the silo adds its grant's domain.</summary>
    public string NameClaim { get; set; } = "sub";

    /// <summary>The claim with the user's roles.</summary>
    public string RolesClaim { get; set; } = "roles";

    internal bool IsSet => Issuer.Length > 0;

    public IEnumerable<string> Problems()
    {
        if (!IsSet && (Audience, NameClaim, RolesClaim) != ("", "sub", "roles"))
            yield return "Http:OpenId needs an Issuer.";
        if (IsSet && string.IsNullOrWhiteSpace(Audience))
            yield return "Http:OpenId needs an Audience, or the provider's tokens for any other application would do.";
        if (
            IsSet
            && !(
                Uri.TryCreate(Issuer, UriKind.Absolute, out var url)
                && url
                    is { Query: "", Fragment: "", UserInfo: "" }
                        and ({ Scheme: "https" } or { Scheme: "http", IsLoopback: true })
            )
        )
            yield return "Http:OpenId:Issuer must be a URL with https and without a query, such as https://login.example.org. Only loopback may use http.";
    }
}
