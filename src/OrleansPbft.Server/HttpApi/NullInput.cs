namespace OrleansPbft.Server;

/// <summary>Refuses a null where an input is optional, so that it cannot pass for an input that was left out.</summary>
/// <remarks>JavaScript writes NaN as null. A failed computation must not drop a condition, or select a default.</remarks>
internal static class NullInput
{
    /// <summary>For the setter of an optional property, which runs only if the body has that property.</summary>
    public static JsonException Refuse() => new("null is no value here. Send a value, or leave the property out.");

    /// <summary>Returns an optional body, which ASP.NET Core binds as null also if it is the JSON <c>null</c>.</summary>
    /// <exception cref="BadHttpRequestException">The request has a body, and that is null.</exception>
    public static T? CheckBody<T>(T? body, HttpContext http)
        where T : class =>
        body is null && http.Features.Get<IHttpRequestBodyDetectionFeature>()?.CanHaveBody == true
            ? throw new BadHttpRequestException("The body is null. Send an object, or leave the body out.")
            : body;
}
