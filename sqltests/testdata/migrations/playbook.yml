- hosts: all
  gather_facts: false
  vars:
    login: &login
      login_host: "{{ db_host }}"
      port: "{{ db_port }}"
      login_user: walle
      db: walle
  tasks:
    - name: Create the role
      community.postgresql.postgresql_user:
        <<: *login
        name: shop
        role_attr_flags: LOGIN,NOCREATEROLE
        conn_limit: 10
      when: state == "present"
    - name: Grant or revoke its privileges
      community.postgresql.postgresql_privs:
        <<: *login
        roles: shop
        objs: orders
        privs: SELECT,INSERT
        state: "{{ state }}"
      register: privileges
      failed_when: privileges is failed or privileges is not changed
      when: state == "absent" or not ansible_check_mode
    - name: Drop the role
      community.postgresql.postgresql_user:
        <<: *login
        name: shop
        state: absent
      when: state == "absent" and not ansible_check_mode
