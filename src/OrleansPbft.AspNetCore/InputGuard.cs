using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Http.Metadata;
using Microsoft.AspNetCore.Routing.Patterns;
using Microsoft.Net.Http.Headers;
using OrleansPbft.Core;

namespace OrleansPbft.AspNetCore;

/// <summary>
/// A query parameter or a header that a route honours. An input that the handler does not bind as a parameter must be in
/// the route's metadata, from which the OpenAPI document is also generated.
/// </summary>
internal sealed record HttpInput(string Name, Type Type, string? Description = null, bool IsHeader = false);

/// <summary>Refuses a request with an input that its route would ignore or misread, before anything is bound or run.</summary>
/// <remarks>A route's inputs come from the same metadata as its OpenAPI operation.</remarks>
internal sealed class InputGuard
{
    public const string IdHeader = "Idempotency-Key";
    public const string UserHeader = "Pbft-User";

    private const string NotUtf8 = "The body must be UTF-8, without a Content-Encoding. Name no charset, or utf-8.";

    /// <summary>The headers that change what a request means, each with the result of ignoring it.</summary>
    private static readonly (string Name, string Risk)[] Headers =
    [
        (IdHeader, "a repeated request would run again"),
        (UserHeader, "the request would not be limited to that user's rights"),
    ];

    /// <summary>Reads may have these (RFC 9110, 13.1), because caches add them, and a full answer does no harm.</summary>
    private static readonly string[] Preconditions =
    [
        HeaderNames.IfMatch,
        HeaderNames.IfNoneMatch,
        HeaderNames.IfModifiedSince,
        HeaderNames.IfUnmodifiedSince,
        HeaderNames.IfRange,
        HeaderNames.ContentRange, // a partial write would replace the whole value (RFC 9110, 14.5)
    ];

    private readonly HttpInput[] _inputs;
    private readonly bool _takesBody;

    private InputGuard(RouteEndpointBuilder route)
    {
        _inputs =
        [
            .. route
                .Metadata.OfType<IParameterBindingMetadata>()
                .Select(parameter => FindQueryInput(parameter, route.RoutePattern))
                .Concat(route.Metadata)
                .OfType<HttpInput>(),
        ];
        _takesBody = route.Metadata.OfType<IAcceptsMetadata>().Any();
    }

    /// <summary>Guards all routes of a group. It needs no middleware, so it also works in an application's server.</summary>
    public static RouteGroupBuilder AddTo(RouteGroupBuilder routes)
    {
        // Only the last conventions see all metadata. An endpoint filter would run after the binding of parameters.
        ((IEndpointConventionBuilder)routes).Finally(static route =>
        {
            var (guard, next) = (new InputGuard((RouteEndpointBuilder)route), route.RequestDelegate!);
            route.RequestDelegate = http =>
                guard.FindProblem(http.Request) is { } problem ? Refuse(http, StatusCodes.Status400BadRequest, problem)
                : guard._takesBody && !TryNormalizeBody(http.Request)
                    ? Refuse(http, StatusCodes.Status415UnsupportedMediaType, NotUtf8)
                : next(http);
        });
        return routes;

        static Task Refuse(HttpContext http, int status, string detail) =>
            RelayApi.Problem(status, "malformed", detail).ExecuteAsync(http);
    }

    /// <summary>Returns null unless ASP.NET Core binds the handler's parameter from the query.</summary>
    private static HttpInput? FindQueryInput(IParameterBindingMetadata parameter, RoutePattern route)
    {
        var declared = parameter.ParameterInfo.GetCustomAttributes(inherit: true).OfType<IFromQueryMetadata>();
        var name = declared.FirstOrDefault()?.Name ?? parameter.Name;
        return declared.Any() || (parameter.HasTryParse && route.GetParameter(name) is null)
            ? new(name, parameter.ParameterInfo.ParameterType)
            : null;
    }

    /// <summary>
    /// Returns false for a body that is compressed, or JSON in another charset than UTF-8. ASP.NET Core would replace
    /// the bytes that such a charset lacks, and it throws if the name of any charset is in quotes.
    /// </summary>
    private static bool TryNormalizeBody(HttpRequest request)
    {
        if (request.Headers.ContentEncoding.Except(["identity"], StringComparer.OrdinalIgnoreCase).Any())
            return false;
        var type = request.HasJsonContentType() ? request.GetTypedHeaders().ContentType : null;
        if (type is not { Charset.HasValue: true })
            return true;
        request.ContentType = type.MediaType.Value;
        return HeaderUtilities.UnescapeAsQuotedString(type.Charset).Equals("utf-8", StringComparison.OrdinalIgnoreCase);
    }

    private string? FindProblem(HttpRequest request)
    {
        if (request.QueryString.Value is [_, ..] query && PercentEncoding.Decode(query) is null)
            return $"The query {PercentEncoding.Rule}";
        foreach (var (name, values) in request.Query)
        {
            if (Find(name, isHeader: false) is not { } input)
                return $"This path has no parameter '{ErrorText.Abridge(name)}'. It has: {ListParameters()}.";
            if (values.Count > 1 && !input.Type.IsArray)
                return $"The parameter '{input.Name}' occurs {values.Count} times. Send it once.";
        }

        foreach (var (name, risk) in Headers)
        {
            var count = request.Headers[name].Count;
            if (count > 0 && Find(name, isHeader: true) is null)
                return $"This path does not support the header {name}, so {risk}. Send the request without it.";
            if (count > 1)
                return $"The header {name} occurs {count} times. Send it once.";
        }

        if (!HttpMethods.IsGet(request.Method) && Array.Find(Preconditions, request.Headers.ContainsKey) is { } header)
            return $"This path does not support the header {header}, so the request would run without that limit. Send the request without it.";
        return !_takesBody && request.HttpContext.Features.Get<IHttpRequestBodyDetectionFeature>()?.CanHaveBody == true
            ? $"This path accepts no body with {request.Method}. Its parameters are: {ListParameters()}."
            : null;
    }

    /// <remarks>ASP.NET Core binds names in any case, so they are honoured in any case.</remarks>
    private HttpInput? Find(string name, bool isHeader) =>
        Array.Find(_inputs, input =>
            input.IsHeader == isHeader && input.Name.Equals(name, StringComparison.OrdinalIgnoreCase)
        );

    private string ListParameters() =>
        string.Join(
            ", ",
            _inputs.Where(static input => !input.IsHeader).Select(static input => input.Name).DefaultIfEmpty("none")
        );
}
