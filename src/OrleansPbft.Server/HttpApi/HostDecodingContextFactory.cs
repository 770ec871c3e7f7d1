namespace OrleansPbft.Server;

/// <summary>Gives a request whose host name cannot be decoded, such as <c>xn--</c>, a name that no silo has.</summary>
/// <remarks>
/// ASP.NET Core 11.0 reads the name for its span before any middleware runs. It would drop the connection, and log an
/// error for each such request of a stranger.
/// </remarks>
internal sealed class HostDecodingContextFactory(IServiceProvider services) : IHttpContextFactory
{
    private readonly DefaultHttpContextFactory _inner = new(services);

    public HttpContext Create(IFeatureCollection featureCollection)
    {
        var context = _inner.Create(featureCollection);
        try
        {
            _ = context.Request.Host;
        }
        catch (ArgumentException)
        {
            context.Request.Headers.Host = "undecodable.invalid";
        }

        return context;
    }

    public void Dispose(HttpContext httpContext) => _inner.Dispose(httpContext);
}
