// The code of docs/guides/outbox.md.
using System.Net;
using System.Net.Http.Json;
using Microsoft.AspNetCore.Authorization;
using OrleansPbft;
using OrleansPbft.Testing;

namespace Snippets.Outbox;

public sealed record Payment(string Invoice, string To, long Cents) : IOutboxRequest<string>;

public interface IInvoice : IReplicatedGrain, IGrainWithStringKey
{
    Task Pay(string to, long cents);
}

[Authorize(Roles = "accountant")]
public sealed class Invoice : ReplicatedGrain, IInvoice
{
    private string _status = "open";

    public Task Pay(string to, long cents)
    {
        Outbox.SendToDomain("bank", new Payment(Key, to, cents), OnPaid, timeout: TimeSpan.FromHours(1));
        _status = "paying";
        return Task.CompletedTask;
    }

    private Task OnPaid(OutboxResult<string> result) =>
        Task.FromResult(
            _status = result.Status == OutboxStatus.Answered ? $"paid as {result.Answer}" : $"{result.Status}"
        );
}

public sealed record ClosingPrice(string Symbol, DateOnly Day) : IOutboxRequest<long>;

public interface IFund : IReplicatedGrain, IGrainWithStringKey
{
    Task Value(DateOnly day);
}

[Authorize]
public sealed class Fund : ReplicatedGrain, IFund
{
    public Task Value(DateOnly day)
    {
        Outbox.SendToAll(new ClosingPrice("ACME", day), OnPrice, timeout: TimeSpan.FromHours(1));
        return Task.CompletedTask;
    }

    private Task OnPrice(OutboxResult<long> result) => Task.CompletedTask;
}

public static class Usage
{
    public static int Host(string[] args, HttpClient bank)
    {
        return PbftHost.Run(args, silo => silo.Services.AddOutboxHandler<Payment, string>(
                async (payment, context) =>
                {
                    using var request = new HttpRequestMessage(HttpMethod.Post, "/payments")
                    {
                        Content = JsonContent.Create(payment),
                    };
                    request.Headers.Add("Idempotency-Key", Uri.EscapeDataString(payment.Invoice));
                    using var response = await bank.SendAsync(request, context.CancellationToken);
                    if (response.StatusCode == HttpStatusCode.PaymentRequired)
                        throw new OutboxRefusedException("No funds.");
                    return await response.EnsureSuccessStatusCode().Content.ReadAsStringAsync();
                }
            ));
    }

    public static async Task Test()
    {
        var grains = new ReplicatedGrainTester(typeof(Invoice));
        grains.SignInAs("ada@bank", "accountant");
        await grains.GetGrain<IInvoice>("17").Pay("bob", 100);
        grains.AnswerOutbox<Payment, string>((payment, domain) => "P1");
    }
}
