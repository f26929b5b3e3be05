/* fuzz_datagram.c: any bytes as a packet of direct_port, and as its body. What is accepted must
 * encode to the same bytes. */
#include "datagrams.h"
#include "order/direct.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
        cleanup_free struct seal_key *key = packet_key("secret", 6, "coterie");
        uint8_t body[NET_DATAGRAM_SIZE], packet[PACKET_SIZE];
        const uint32_t from = packet_open(key, 1, data, size, body);
        struct datagram g;

        if (from != 0) {
                packet_seal(key, from, 1, body, packet);
                POST(size == sizeof(packet) && memcmp(packet, data, size) == 0);
        }
        if (datagram_decode(data, size, &g) == 0) {
                datagram_encode(&g, body);
                POST(size == sizeof(body) && memcmp(body, data, size) == 0);
        }
        return 0;
}
