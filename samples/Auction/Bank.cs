using System.Collections.Concurrent;
using System.Net;
using OrleansPbft;

namespace Auction;

/// <summary>The world outside: a bank with an HTTP API, and a member's code that calls it.</summary>
internal sealed class Bank
{
    private const long LimitCents = 100_000;

    private readonly ConcurrentDictionary<Guid, string> _references = [];

    /// <summary>Handles a request of the outbox. It may run again for the same request, so the bank gets its id.</summary>
    public static async Task<string> PayAsync(HttpClient bank, Payment payment, OutboxContext context)
    {
        using var request = new HttpRequestMessage(HttpMethod.Post, "/bank/payments")
        {
            Content = JsonContent.Create(payment),
        };
        request.Headers.Add("Idempotency-Key", $"{context.Id}");
        using var response = await bank.SendAsync(request, context.CancellationToken);
        var text = await response.Content.ReadAsStringAsync(context.CancellationToken);
        if (response.StatusCode == HttpStatusCode.PaymentRequired)
            throw new OutboxRefusedException(text);
        response.EnsureSuccessStatusCode(); // any other failure is retried
        return text;
    }

    /// <summary>The bank's side. It pays once for each id.</summary>
    public IResult Pay(Guid id, Payment payment) =>
        payment.Cents > LimitCents
            ? Results.Text("The bank pays at most 1,000.00.", statusCode: StatusCodes.Status402PaymentRequired)
            : Results.Text(_references.GetOrAdd(id, _ => $"P{_references.Count + 1}"));
}
