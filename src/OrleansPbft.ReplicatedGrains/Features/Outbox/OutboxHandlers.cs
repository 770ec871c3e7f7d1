namespace OrleansPbft;

/// <summary>One attempt of a member to handle a request that a grain has sent through its <see cref="GrainOutbox"/>.</summary>
public sealed record OutboxContext
{
    /// <summary>Creates a context, for example to call a handler in a unit test.</summary>
    public OutboxContext(
        Guid id,
        string member,
        int attempt,
        IServiceProvider services,
        CancellationToken cancellationToken
    )
    {
        Id = id;
        Member = member;
        Attempt = attempt;
        Services = services;
        CancellationToken = cancellationToken;
    }

    /// <summary>
    /// The id of the request, which is the same in every attempt, even after a restart. Pass it to external systems as
    /// an idempotency key, unless the request has a key of its own, such as an invoice number. Such a key is safer,
    /// because a grain that sends the request again after a recovery from a backup gets a new id.
    /// </summary>
    public Guid Id { get; }

    /// <summary>The name of the member that is asked.</summary>
    public string Member { get; }

    /// <summary>The domain that <see cref="GrainOutbox.SendToDomain"/> has addressed; null for other requests.</summary>
    public string? Domain { get; init; }

    /// <summary>
    /// The number of this attempt, starting at 1. The count starts again when the silo restarts, so 1 does not prove
    /// that there was no earlier attempt.
    /// </summary>
    public int Attempt { get; }

    /// <summary>A scope of the silo's services, for this attempt.</summary>
    public IServiceProvider Services { get; }

    /// <summary>
    /// Cancelled at the request's deadline, after five minutes, when the operator ends the request, and when the silo
    /// stops. A handler that ignores the token counts towards its limit of 16 concurrent requests until it returns.
    /// </summary>
    public CancellationToken CancellationToken { get; }
}

/// <summary>Registers the handlers with which a member carries out the outbox requests of grains.</summary>
public static class OutboxServiceCollectionExtensions
{
    /// <summary>Handles the requests of a type that grains send to this silo's member (see <c>pbft docs outbox</c>).</summary>
    /// <param name="services">The silo's services.</param>
    /// <param name="handler">
    /// Carries out a request, and need not be deterministic. The handler runs at least once for each request, and for
    /// up to 16 requests at a time. After an exception other than <see cref="OutboxRefusedException"/>, it is retried
    /// with a backoff from 1 s to 1 min. It is never retried because of the answer that it has returned. Other handlers
    /// do not wait for it.
    /// </param>
    /// <returns><paramref name="services"/>, for chaining.</returns>
    /// <exception cref="ArgumentNullException"><paramref name="handler"/> is null.</exception>
    /// <example>
    /// <code>
    /// silo.Services.AddOutboxHandler&lt;Payment, string&gt;((payment, context) =&gt;
    ///     bank.PayAsync(payment.To, payment.Cents, idempotencyKey: context.Id, context.CancellationToken));
    /// </code>
    /// </example>
    public static IServiceCollection AddOutboxHandler<TRequest, TAnswer>(
        this IServiceCollection services,
        Func<TRequest, OutboxContext, Task<TAnswer>> handler
    )
        where TRequest : IOutboxRequest<TAnswer>
    {
        ArgumentNullException.ThrowIfNull(handler);
        return services.AddSingleton(OutboxHandler.Create(handler));
    }
}

/// <summary>A member's handler for the outbox requests of one class.</summary>
internal sealed record OutboxHandler(
    string Name,
    Func<OutboxRequest, OutboxContext, ValueReader, Task<MemberAnswer>> RunAsync
)
{
    /// <summary>The <c>[Alias]</c> of a request's class, or else its name, qualified by its namespace or enclosing type.</summary>
    public static string NameOf(Type request) =>
        $"{TypeNames.NamespaceOf(request)}.{TypeNames.DescribeByAlias(request)}".TrimStart('.');

    public static OutboxHandler Create<TRequest, TAnswer>(Func<TRequest, OutboxContext, Task<TAnswer>> handler) =>
        new(NameOf(typeof(TRequest)), async (request, context, reader) =>
        {
            var codecs = Codecs.For(typeof(TRequest).Assembly);
            try
            {
                var answer = await handler(
                    (TRequest)reader.ReadPayload(codecs.Of<TRequest>(), request.Data, "The request")!,
                    context with
                    {
                        Domain = request.Domain,
                    }
                );
                return Encode(context.Member, codecs, answer);
            }
            catch (OutboxRefusedException refusal)
            {
                return new(context.Member, OutboxStatus.Refused, FailureText.Shorten(refusal.Message));
            }
        });

    /// <summary>Never throws, because an exception would repeat a handler that has succeeded.</summary>
    private static MemberAnswer Encode<TAnswer>(string member, Codecs codecs, TAnswer answer)
    {
        try
        {
            var codec = codecs.Of<TAnswer>();
            OutboxStore.RequireFits(ValueWriter.ToPayload(codec, answer, "The answer"), "The answer");
            var json = ValueWriter.ToJson(codec, answer, "The answer");
            return new(member, OutboxStatus.Answered, Encoding.UTF8.GetString(json.Span));
        }
        catch (Exception failure) // enumerating the application's collections can throw anything
        {
            return new(member, OutboxStatus.AnswerUnusable, FailureText.Shorten(failure.Message));
        }
    }
}
