// The code of docs/guides/private-grains.md.
using Microsoft.AspNetCore.Authorization;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using Orleans.Streams;
using OrleansPbft;
using OrleansPbft.Testing;
using Xunit;

namespace Snippets.PrivateGrains;

[Private]
public interface IAgreement : IReplicatedGrain, IGrainWithStringKey
{
    [Authorize(Roles = "billing")]
    Task Charge(long cents);

    [Authorize(Roles = "billing")]
    Task Close();

    [Authorize(Roles = "billing, regulator"), ReadOnly]
    Task<long> Total();
}

public sealed record Due(string Month, long Cents);

public sealed class Agreement : ReplicatedGrain, IAgreement
{
    private long _cents;

    public Task Charge(long cents) => Task.FromResult(_cents += cents);

    public Task Close()
    {
        Disclose(new Due(Key, _cents));
        return Task.CompletedTask;
    }

    public Task<long> Total() => Task.FromResult(_cents);
}

public interface IDues : IReplicatedGrain, IGrainWithStringKey
{
    Task<long> Total();
}

[ImplicitStreamSubscription(Disclosure.Stream), AllowAnonymous]
public sealed class Dues : ReplicatedGrain, IDues, IAsyncObserver<Disclosure>
{
    private long _cents;

    public Task<long> Total() => Task.FromResult(_cents);

    public Task OnNextAsync(Disclosure item, StreamSequenceToken? token = null) =>
        Task.FromResult(_cents += item.Read<Due>().Cents);

    public Task OnErrorAsync(Exception ex) => Task.CompletedTask;
}

public static class Usage
{
    public static async Task Host(string[] args)
    {
        if (await CircleHost.RunIfAskedAsync(args, host => host.Services.AddSingleton(TimeProvider.System)))
            return;
    }

    public static async Task Call()
    {
        using var circle = await CircleHostClient.ConnectAsync("alpha");
        await circle.GetGrain<IAgreement>("2027-01").WithCallId("record-17").Charge(450);
    }

    public static async Task Test()
    {
        var tester = new ReplicatedGrainTester(typeof(Agreement), typeof(Dues));
        tester.SignInAs("host@alpha", "billing");
        await tester.GetGrain<IAgreement>("2027-01").Charge(450);
        await tester.GetGrain<IAgreement>("2027-01").Close();
        tester.RunScheduledWork();
        var disclosure = Assert.Single(tester.Disclosures);
        Assert.Equal(450, await tester.GetGrain<IDues>(disclosure.Circle).Total());
    }
}
