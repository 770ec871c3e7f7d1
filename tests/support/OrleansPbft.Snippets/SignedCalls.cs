// The code of docs/guides/signed-calls.md.
using System.Security.Cryptography;
using System.Text.Json;
using Microsoft.AspNetCore.Builder;
using OrleansPbft;

namespace Snippets.SignedCalls;

public interface IAccount : IReplicatedGrain, IGrainWithStringKey
{
    Task Withdraw(long cents);
}

public static class Examples
{
    public static async Task Call()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256); // or a key in a smart card
        var trusted = await ClusterInfo.LoadAsync("cluster.json"); // not from the relay
        using var http = new HttpClient(
            new SocketsHttpHandler { PooledConnectionIdleTimeout = TimeSpan.FromSeconds(2) }
        );
        var ada = new SigningClient(key, trusted, new HttpCallRelay(http, new("https://bank.example/relay")));
        KeyConsent consent = ada.CreateConsent("ada@bank"); // send this to the bank

        // Once the bank has enrolled the key:
        await ada.GetGrain<IAccount>("ada@bank").Withdraw(100);
    }

    public static void MapRelayWithCors(WebApplication app)
    {
        app.MapPbftRelay("/relay")
            .RequireCors(cors => cors.WithOrigins("https://app.example").AllowAnyHeader().AllowAnyMethod());
    }

    public static async Task Check(SigningClient ada)
    {
        if (await ada.GetOwnRolesAsync() is not { Name: "ada@bank", IsMovedFromServer: false })
            throw new InvalidOperationException("This key has another name, or a server has used the name before.");
    }

    public static void Count(
        string text,
        ClusterInfo trusted,
        Dictionary<(ClientId, string, DateTimeOffset), JsonElement> payments
    )
    {
        VerifiedReceipt proven = Receipt.Verify(text, trusted);
        var call = proven.Entry.Call?.SignedCall;
        if (call is { Status: SignedCallStatus.Returned, Grain: "Account", Method: "Pay" })
            payments[(call.Signer, call.Id, call.Time)] = JsonElement.Parse(proven.Entry.Call!.Result.Data.Span);
    }
}
