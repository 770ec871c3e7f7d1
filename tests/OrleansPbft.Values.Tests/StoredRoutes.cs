using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Core;
using OrleansPbft.ReplicatedGrains;
using OrleansPbft.Server;
using OrleansPbft.Testing;

namespace OrleansPbft.Values.Tests;

/// <summary>
/// Takes stored values to the new release. Each value has testers of its own, because one refusal stops a whole
/// upgrade, and would hide what happens to the other values.
/// </summary>
internal sealed class StoredRoutes(Pair<GeneratedProgram> programs, DirectoryInfo folder)
{
    /// <returns>What has arrived.</returns>
    /// <exception cref="RefusalException">The value was clearly refused.</exception>
    public async Task<string?> SendAsync(Transfer transfer)
    {
        var lines = await StoreAsync(transfer);
        var grains = programs.New.GrainsOf(transfer.Case);
        var tester = new ReplicatedGrainTester(grains);
        try
        {
            lines = transfer.Cell.Route == Route.Import ? Import(lines, grains, transfer.Key) : lines;
            tester.Import(lines, "*");
        }
        catch (InvalidDataException refusal)
        {
            throw new RefusalException(refusal);
        }

        var (client, use) = (programs.New.ClientOf(transfer.Case), transfer.Cell.Use);
        client.AnswerOutbox(tester); // also runs the one-way calls, and delivers the items
        try
        {
            return use is Use.Event or Use.Result
                ? await client.GetAsync(new(tester), transfer.Key, use, callId: transfer.Key)
                : await client.GetProbe(new(tester), transfer.Key).GetText(use);
        }
        catch (Exception failure) when (use == Use.Result && transfer.IsRefusalByReader(failure))
        {
            throw new RefusalException(failure);
        }
    }

    private async Task<string> StoreAsync(Transfer transfer)
    {
        var program = programs[transfer.Cell.Peer];
        var tester = new ReplicatedGrainTester(program.GrainsOf(transfer.Case));
        var client = program.ClientOf(transfer.Case);
        await client.GetProbe(new(tester), transfer.Key).PutText(transfer.Cell.Use, transfer.Sent);
        if (transfer.Cell.Use == Use.Result)
            await client.GetAsync(new(tester), transfer.Key, Use.Result, callId: transfer.Key);
        return tester.Export().Replace(GrainImport.TestDataLine, "", StringComparison.Ordinal);
    }

    /// <summary>
    /// Makes the state that <c>pbft cluster import</c> would found a cluster with, and exports that again.
    /// </summary>
    private string Import(string lines, Type[] grains, string name)
    {
        var path = Path.Combine(folder.FullName, $"{name}.jsonl");
        File.WriteAllText(path, lines);
        using var services = new ServiceCollection()
            .AddSingleton(provider => new GrainClasses(grains, provider))
            .BuildServiceProvider();
        var service = new ReplicatedGrainService(services.GetRequiredService<GrainClasses>())
        {
            Options = new() { Cluster = new(4) },
        };
        var empty = new ReplicatedState(new() { Cluster = new(4) }, default, service);
        var imported = new StateImport(empty, services, static _ => { })
        {
            AllowsRemovals = true,
            PastChoices = [Services.PastChoice.HideOthers],
        }
            .Run(path)
            .State;
        return TestReplica.Export(new StateTable(new StateBuffer(imported).Tables[1]));
    }
}
