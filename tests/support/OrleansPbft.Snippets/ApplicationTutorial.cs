// docs/tutorials/application.md. The later namespaces have the additions to the grain, and its upgrade.
using System.Security.Cryptography;
using Microsoft.AspNetCore.Authorization;
using Orleans.Concurrency;
using OrleansPbft;
using OrleansPbft.Testing;
using Xunit;

namespace Snippets.ApplicationTutorial
{
    public interface ITicket : IReplicatedGrain, IGrainWithStringKey
    {
        [Authorize(Roles = "seller")]
        Task Sell(string buyer);

        [Authorize]
        Task Give(string receiver);

        [AllowAnonymous, ReadOnly]
        Task<string?> GetOwner();
    }

    public sealed class Ticket : ReplicatedGrain, ITicket
    {
        private string? _owner;

        public Task Sell(string buyer)
        {
            if (_owner is not null)
                throw new InvalidOperationException($"Seat {Key} is sold.");
            _owner = buyer;
            return Task.CompletedTask;
        }

        public Task Give(string receiver)
        {
            if (_owner is null || CallerName != _owner)
                throw new UnauthorizedAccessException($"Only its owner can give seat {Key} away.");
            _owner = receiver;
            return Task.CompletedTask;
        }

        public Task<string?> GetOwner() => Task.FromResult(_owner);
    }

    public class TicketTests
    {
        private readonly ReplicatedGrainTester _grains = new(typeof(Ticket));

        [Fact]
        public async Task A_seat_is_sold_once_and_only_its_owner_gives_it_away()
        {
            var ticket = _grains.GetGrain<ITicket>("A1");

            _grains.SignInAs("office@hall", "seller");
            await ticket.Sell("ada@hall");
            await Assert.ThrowsAsync<InvalidOperationException>(() => ticket.Sell("eve@hall"));
            await Assert.ThrowsAsync<UnauthorizedAccessException>(() => ticket.Give("eve@hall"));

            _grains.SignInAs("ada@hall");
            await ticket.Give("bob@hall");
            Assert.Equal("bob@hall", await ticket.GetOwner());
        }

        [Fact]
        public void An_upgrade_keeps_the_stored_tickets() => _grains.CheckSchema("grains.schema");
    }

    public static class Programs
    {
        public static int Silo(string[] args)
        {
            // The defaults apply to a local cluster. A member of a federation (--config) reads its options from its folder.
            return PbftHost.Run(args, localDefaults: options =>
            {
                using var key = KeyFile.LoadOrCreate("authority.pem");
                options.RoleAuthorities =
                [
                    new()
                    {
                        Domain = "hall",
                        Keys = [key.ClientId],
                        Roles = ["seller"],
                    },
                ];
            });
        }

        public static async Task Client()
        {
            // The office. A web server offers this relay over HTTP, with app.MapPbftRelay("/relay").
            var options = new PbftClientOptions { Folder = "cluster/client", KeyFile = "office.pem" };
            await using var office = await PbftClient.ConnectAsync(options);
            var relay = new CallRelay(office);

            // Ada has her private key, and the members' public keys. She must not get those from the relay.
            using var key = ECDsa.Create();
            key.ImportFromPem(await File.ReadAllTextAsync("ada.pem"));
            var members = await ClusterInfo.LoadAsync("cluster/client/cluster.json");
            var ada = new SigningClient(key, members, relay).WithReceipt();

            // This call returns only after Ada's client has verified a receipt for it.
            await ada.GetGrain<ITicket>("A1").Give("bob@hall");

            var receipt = await ada.GetReceiptAsync();
            Console.WriteLine(receipt.Verify(members).Entry.Call?.SignedCall?.Status);
            await File.WriteAllTextAsync("gift.tlog-proof", receipt.ToString());
        }
    }
}

namespace Snippets.ApplicationTutorial.Extended
{
    [KeepHistory]
    [AllowRead(GrainData.History | GrainData.State, Roles = "seller")]
    public abstract class Ticket : ReplicatedGrain
    {
        private string? _owner;

        [Indexed, AllowRead(GrainData.Keys, Roles = "seller")]
        public string? Owner => _owner;

        public void Sell(string buyer) => _owner = buyer;
    }
}

namespace Snippets.ApplicationTutorial.Upgraded
{
    public interface ITicket : IReplicatedGrain, IGrainWithStringKey
    {
        [Authorize(Roles = "seller")]
        Task Sell(string buyer);

        [Authorize]
        Task Give(string receiver);

        [AllowAnonymous, ReadOnly]
        Task<string?> GetOwner();
    }

    [KeepHistory]
    [AllowRead(GrainData.History | GrainData.State, Roles = "seller")]
    [Retired("_owner")]
    public sealed class Ticket : ReplicatedGrain, ITicket
    {
        private readonly List<string> _owners = [];

        [Indexed, AllowRead(GrainData.Keys, Roles = "seller")]
        public string? Owner => _owners.LastOrDefault();

        public Task Sell(string buyer)
        {
            if (Owner is not null)
                throw new InvalidOperationException($"Seat {Key} is sold.");
            _owners.Add(buyer);
            return Task.CompletedTask;
        }

        public Task Give(string receiver)
        {
            if (Owner is null || CallerName != Owner)
                throw new UnauthorizedAccessException($"Only its owner can give seat {Key} away.");
            if (_owners.Count == 3)
                throw new InvalidOperationException($"Seat {Key} has changed hands twice.");
            _owners.Add(receiver);
            return Task.CompletedTask;
        }

        public Task<string?> GetOwner() => Task.FromResult(Owner);

        [Migration(1)]
        private void ListOwner([FromField("_owner")] string? owner)
        {
            if (owner is not null)
                _owners.Add(owner);
        }
    }
}
